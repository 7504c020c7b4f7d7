import { read } from '../../../content';

export const generateStaticParams = () => [];

export default async function Page({ params }) {
  return <p data-edit={await read(`post-${(await params).id}`, 500)} />;
}
