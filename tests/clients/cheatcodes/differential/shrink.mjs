// Shrinks a failing sequence by delta debugging.

/** Removes ever smaller runs of items for as long as `fails` still holds. It calls `fails` at most `budget` times. */
export async function shrink(items, fails, budget) {
  for (let size = Math.ceil(items.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let start = 0; start < items.length && budget > 0; budget--) {
      const fewer = items.toSpliced(start, size);
      if (await fails(fewer)) items = fewer;
      else start += size;
    }
  }
  return items;
}
