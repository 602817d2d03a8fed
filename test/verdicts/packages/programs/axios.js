import { createServer } from 'node:http';
import axios from 'axios';

createServer((request, response) => {
  if (request.url === '/late') {
    setTimeout(() => response.end('late'), 3000);
  } else {
    request.pipe(response);
  }
}).listen(3000, async () => {
  const { data } = await axios.post('http://127.0.0.1:3000/echo', { a: 1 });
  console.log(data);
  await axios.get('http://127.0.0.1:3000/late', { timeout: 500 }).catch(({ code }) => console.log(code));
  process.exit();
});
