import { cookies } from 'next/headers';

export default async function Page() {
  return <p data-member={(await cookies()).get('session')?.value || 'nobody'} />;
}
