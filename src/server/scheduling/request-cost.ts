/** An element is an item of any array in a message. A request with at most this many is small. */
export const FEW_ELEMENTS = 100
/** Work on more elements than this takes a good part of a time slice, even if it is simple. */
export const MANY_ELEMENTS = 1000
/** About how many bytes one element, such as a partition, takes in a message. */
export const ELEMENT_BYTES = 32

/**
 * What the requests of an API cost in time and memory, where their size does not show it. A handler
 * declares these facts, and `request-admission.ts` chooses lanes and limits from them. An API whose
 * work is proportional to the size of its requests needs none.
 */
export interface RequestCost<Request> {
  /** The most elements that a request may have in all its arrays together. The default is 10,000. */
  readonly maxElements?: number
  /** Requests list partitions or topics, so `kafkats.max.request.partitions` limits their elements instead. */
  readonly namesPartitions?: boolean
  /**
   * Requests wait for other clients, as Fetch does, and drop most of their decoded body first. They
   * need no permit and do not count against the `ElementBudget`.
   */
  readonly waitsForOthers?: boolean
  /**
   * Requests have fields of bytes, but nothing refers to them after the response is built. The
   * frame's memory then holds another client's request, so a view that is kept would show that.
   */
  readonly keepsNoBytes?: boolean
  /**
   * A short request may have a long response, and its size cannot be estimated. The request's lane
   * starts no other request until the response is built. Do not combine it with `responseBytes` or
   * `listsAll`: it would pause the lane that they make the request wait in.
   */
  readonly mayListMuch?: boolean
  /** Estimates the size of the response. A short request for a long one waits with the long requests. */
  readonly responseBytes?: (request: Request, apiVersion: number) => number
  /** Whether a request is expensive however short it is. Such requests share one lane of their API. */
  readonly takesLong?: (request: Request, apiVersion: number) => boolean
  /** Whether a request goes through all topics, groups or the like. Such requests run one at a time. */
  readonly listsAll?: (request: Request, apiVersion: number) => boolean
  /** Counts the elements that a request stands for without listing them, such as those of a fetch session. */
  readonly impliedElements?: (request: Request) => number
}
