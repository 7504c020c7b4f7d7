import { revalidatePath, revalidateTag } from 'next/cache';

export function POST(request) {
  const query = request.nextUrl.searchParams;
  if (query.has('path')) revalidatePath(query.get('path'));
  if (query.has('tag')) revalidateTag(query.get('tag'), query.get('profile') || { expire: 0 });
  return new Response('saved');
}
