export default function Page() {
  return <p>become a member</p>;
}
