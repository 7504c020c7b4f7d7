export default function Page() {
  return <p>members only</p>;
}
