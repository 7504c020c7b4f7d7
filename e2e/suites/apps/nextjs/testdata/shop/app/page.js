export default function Page() {
  const products = Array.from({ length: 100 }, (_, i) => (
    <article key={i} className="card rounded shadow p-4">
      <h2>Product {i} {(i * 7919).toString(36)}</h2>
      <p>Description {Math.sin(i).toString(36)} of a product that costs {i * 3}.99 and ships in {i % 5} days.</p>
      <a href={`/posts/${i}`}>More</a>
    </article>
  ));
  return <main>{products}</main>;
}
