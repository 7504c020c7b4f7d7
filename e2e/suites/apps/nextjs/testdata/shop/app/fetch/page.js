import { connection } from 'next/server';

export default async function Page() {
  await connection();
  const response = await fetch(`${process.env.ORIGIN}/fetch`, { cache: 'force-cache', next: { tags: ['fetch'] } });
  return <p data-edit={await response.text()} />;
}
