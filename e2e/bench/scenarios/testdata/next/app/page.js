export const dynamic = 'force-dynamic';

export default async function Page() {
  await new Promise((done) => setTimeout(done, 10)); // as for a query
  return <ul>{Array.from({ length: 200 }, (_, i) => <li key={i}>Product {i}: {Math.random().toFixed(2)}</li>)}</ul>;
}
