import { read } from '../../content';

export default async function Page() {
  return <p data-edit={await read('path')} />;
}
