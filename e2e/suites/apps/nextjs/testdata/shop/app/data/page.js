import { unstable_cache } from 'next/cache';
import { connection } from 'next/server';
import { read } from '../../content';

const load = unstable_cache(() => read('data'), ['data'], { tags: ['data'] });

export default async function Page() {
  await connection();
  return <p data-edit={await load()} />;
}
