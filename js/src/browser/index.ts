export { connectToRelay, type PageConfig } from './page.js';
export type { WebSocketLike } from './protocol.js';
export { joinTabs, type TabsConfig } from './tabs.js';
