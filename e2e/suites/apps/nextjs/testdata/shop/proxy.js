export default function guard(request) {
  if (!request.cookies.get('session')) return new Response('log in', { status: 401 });
}

export const config = { matcher: '/members' };
