const ITEMS_PER_STEP = 200

/**
 * Sorts like `toSorted`, but yields regularly so that other work can run
 * (base/concurrency/steps.ts). A short list is sorted without yielding.
 */
export function* mergeSort<Item extends object | string>(
  items: readonly Item[],
  compare: (a: Item, b: Item) => number,
): Generator<void, Item[], void> {
  if (items.length <= ITEMS_PER_STEP) return items.toSorted(compare)
  const half = items.length >>> 1
  const left = yield* mergeSort(items.slice(0, half), compare)
  const right = yield* mergeSort(items.slice(half), compare)
  const sorted: Item[] = []
  let [inLeft, inRight] = [0, 0]
  while (sorted.length < items.length) {
    const a = left[inLeft]
    const b = right[inRight]
    const isLeft = b === undefined || (a !== undefined && compare(a, b) <= 0)
    if (sorted.push((isLeft ? left[inLeft++] : right[inRight++]) as Item) % ITEMS_PER_STEP === 0)
      yield
  }
  return sorted
}
