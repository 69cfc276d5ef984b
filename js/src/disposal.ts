// The key of the method that `await using` calls.

declare global {
  // So the declarations also compile with a `lib` that lacks it.
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}

/** `Symbol.asyncDispose`, or the symbol that compilers use where the runtime lacks it. */
export const asyncDispose: typeof Symbol.asyncDispose =
  Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');
