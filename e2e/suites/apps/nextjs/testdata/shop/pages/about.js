export default function Page() {
  return <p>about us</p>;
}
