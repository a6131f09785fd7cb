export const STATUSES = ['created', 'paid', 'shipped', 'cancelled']
const NOTES = ['leave at the door', 'ring twice, then wait', 'gift', 'für Müller abgeben', 'none']
export const FIRST_TIME_MS = 1_767_225_600_000

/** A row of the inputs. */
export interface Order {
  readonly id: number
  readonly customer: string
  readonly status: string
  readonly amount: number
  readonly created: string
  readonly note: string
}

/** The same index always gives the same order. */
export function orderOf(index: number): Order {
  const mixed = Math.imul(index + 1, 0x9e3779b1) >>> 0
  return {
    id: index,
    customer: `customer-${mixed % 100_000}`,
    status: STATUSES[(mixed >>> 8) % STATUSES.length] ?? '',
    amount: ((mixed >>> 4) % 100_000) / 100,
    created: new Date(FIRST_TIME_MS + index * 37).toISOString(),
    note: NOTES[(mixed >>> 16) % NOTES.length] ?? '',
  }
}
