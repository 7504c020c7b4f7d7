package api

import "context"

// Filter stands between a limited role and one operation. It may refuse or narrow the request, and remove parts of the response.
type Filter struct {
	pattern string
	apply   any // a FilterFunc of the operation's types, or a lineFilter
}

// FilterFunc calls next to run the operation.
type FilterFunc[In, Out any] func(ctx context.Context, r Request, in In, next func(In) (Out, error)) (Out, error)

type lineFilter func(ctx context.Context, q LogQuery) (LogQuery, error)

type filterKey struct{}

// Filter binds f to the operation.
func (o Operation[In, Out]) Filter(f FilterFunc[In, Out]) Filter { return Filter{o.pattern, f} }

// Unfiltered opens an operation that reveals nothing, or whose handler looks at the caller itself.
func (o Operation[In, Out]) Unfiltered() Filter {
	return o.Filter(func(_ context.Context, _ Request, in In, next func(In) (Out, error)) (Out, error) { return next(in) })
}

// Unfiltered is as for Operation.
func (o SessionOperation[In, Out]) Unfiltered() Filter {
	return Operation[In, Session[Out]](o).Unfiltered()
}

// Filter has f narrow each query.
func (o LineOperation) Filter(f func(ctx context.Context, q LogQuery) (LogQuery, error)) Filter {
	return Filter{o.pattern, lineFilter(f)}
}

// callFiltered runs an operation's handler, through the caller's filter if there is one.
func callFiltered[In, Out any](ctx context.Context, r Request, in In, handle func(context.Context, Request, In) (Out, error)) (Out, error) {
	filter, isFiltered := ctx.Value(filterKey{}).(Filter)
	if !isFiltered {
		return handle(ctx, r, in)
	}
	return filter.apply.(FilterFunc[In, Out])(ctx, r, in, func(in In) (Out, error) { return handle(ctx, r, in) })
}

func filterLogQuery(ctx context.Context, q LogQuery) (LogQuery, error) {
	filter, isFiltered := ctx.Value(filterKey{}).(Filter)
	if !isFiltered {
		return q, nil
	}
	return filter.apply.(lineFilter)(ctx, q)
}
