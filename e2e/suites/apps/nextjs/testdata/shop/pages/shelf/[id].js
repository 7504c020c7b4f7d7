import { read } from '../../content';

export const getStaticPaths = () => ({ paths: ['/shelf/one'], fallback: false });
export const getStaticProps = async () => ({ props: { edit: await read('shelf') } });

export default function Page({ edit }) {
  return <p data-edit={edit} />;
}
