declare module 'react-refresh/runtime' {
  export function injectIntoGlobalHook(global: object): void;
  export function register(component: unknown, id: string): void;
  export function performReactRefresh(): void;
}
