import { unstable_cacheTag as cacheTag } from 'next/cache';
import { connection } from 'next/server';
import { read } from '../../content';

async function load() {
  'use cache';
  cacheTag('function');
  return read('function');
}

export default async function Page() {
  await connection();
  return <p data-edit={await load()} />;
}
