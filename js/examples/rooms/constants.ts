// What the page, the web server and the servers of hamok agree on.

export const ROOMS = ['lobby', 'garden', 'attic'];
/** The limits of hamok apply to each name, so the number of names needs a limit, too. */
export const GUESTS = 'Otter Heron Lynx Badger Puffin Gecko Ibex Marten Raven Bison'.split(' ');
export const MESSAGE_LENGTH = 200;
