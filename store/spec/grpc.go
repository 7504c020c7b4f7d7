package spec

import (
	"errors"
	"fmt"
)

const maxServiceName = 256

// UsesGRPC reports whether the app needs servers that speak gRPC.
func (a App) UsesGRPC() bool { return a.Web.Protocol == ProtocolGRPC || a.Health.GRPC }

// validateGRPC rejects settings that conflict with gRPC. passable requires valid UTF-8 without NUL bytes.
func (a App) validateGRPC() error {
	switch h := a.Health; {
	case a.UsesGRPC() && a.IsFileServer():
		return errors.New("grpc: a site of files does not speak gRPC; name a script, or leave grpc out")
	case a.Web.Protocol == ProtocolGRPC && a.Web.TLS == TLSPassthrough:
		return errors.New("web.protocol: with tls passthrough no gRPC call is read; let the app listen without TLS, or leave protocol out")
	case h.GRPC && (h.Path != "" || h.TCP):
		return errors.New("health: the type grpc takes no path; name a service with health.service")
	case !h.GRPC && h.Service != "":
		return errors.New("health.service: only a gRPC check has a service; set health.type to grpc")
	case len(h.Service) > maxServiceName || !passable(h.Service):
		return fmt.Errorf("health.service: %q is not a valid name like shop.Orders", clip(h.Service))
	}
	return nil
}
