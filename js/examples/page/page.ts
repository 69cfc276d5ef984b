// With a token after `#`, the page joins the servers. Without one, it only joins the other tabs.

import { connectToRelay, joinTabs } from 'hamok';
import { openOrders } from '../orders.js';

const token = location.hash.slice(1);
const hamok = token ? connectToRelay(`ws://${location.host}/${token}`) : joinTabs('example');
await hamok.waitUntilReady();

const execute = openOrders(hamok);
const input = document.querySelector('input')!;
document.querySelector('form')!.addEventListener('submit', async (event) => {
  event.preventDefault();
  const [order, line] = [input.value, document.createElement('li')];
  input.value = '';
  line.textContent = `${order}: ${await execute(order)}`;
  document.querySelector('ul')!.prepend(line);
});
input.disabled = false;
input.focus();
