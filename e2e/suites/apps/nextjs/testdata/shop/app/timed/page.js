import { read } from '../../content';

export const revalidate = 2;

export default async function Page() {
  return <p data-edit={await read('timed')} />;
}
