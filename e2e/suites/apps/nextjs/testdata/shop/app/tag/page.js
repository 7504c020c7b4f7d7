import { unstable_cache } from 'next/cache';
import { read } from '../../content';

const load = unstable_cache(() => read('tag'), ['tag'], { tags: ['tag'] });

export default async function Page() {
  return <p data-edit={await load()} />;
}
