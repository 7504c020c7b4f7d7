import { read } from '../content';

export const getStaticProps = async () => ({ props: { edit: await read('news') } });

export default function Page({ edit }) {
  return <p data-edit={edit} />;
}
