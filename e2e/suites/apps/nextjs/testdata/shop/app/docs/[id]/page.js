import { read } from '../../../content';

export const dynamicParams = false;
export const revalidate = 2;
export const generateStaticParams = () => [{ id: 'one' }];

export default async function Page() {
  return <p data-edit={await read('docs')} />;
}
