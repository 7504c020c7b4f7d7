import * as cache from 'next/cache';
import { write } from '../../content';

async function save(form) {
  'use server';
  write(form.get('name'), form.get('text'));
  const update = Reflect.get(cache, 'updateTag') || cache.revalidateTag; // Next.js 15 has only the second
  update(form.get('name'));
}

export default function Page() {
  return <form action={save} />;
}
