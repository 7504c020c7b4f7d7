// The folder in CONTENT stands in for a database. Each read is recorded there.
import fs from 'fs';

export async function read(name, delay = 0) {
  const folder = process.env.CONTENT;
  if (!folder) return '0'; // in the build
  fs.appendFileSync(`${folder}/reads`, `${name}\n`);
  const text = fs.existsSync(`${folder}/${name}`) ? fs.readFileSync(`${folder}/${name}`, 'utf8') : '0';
  if (text === 'broken') throw new Error('the database is down');
  await new Promise((resolve) => setTimeout(resolve, delay));
  return text;
}

export const write = (name, text) => fs.writeFileSync(`${process.env.CONTENT}/${name}`, text);
