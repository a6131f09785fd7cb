/**
 * The maximum length of a user name, in UTF-16 code units. A longer one fails before any work is
 * done.
 */
export const MAX_USER_NAME_LENGTH = 256

/** The outcome of a client's token. */
export type SaslStep =
  /** The client must answer this token. */
  | { readonly kind: 'challenge'; readonly token: Buffer }
  /** The client has authenticated, and `token` is the server's last message to it. */
  | { readonly kind: 'done'; readonly token: Buffer; readonly user: string }
  /** Authentication failed, or the token is not a message of the mechanism. `user` is only for the log. */
  | { readonly kind: 'failed'; readonly user: string | undefined }

/** The server's side of one authentication, from the first token to its end. */
export interface SaslExchange {
  /** Returns the user name whose password the token would test, or undefined if it tests none. */
  nameTried(token: Buffer): string | undefined
  step(token: Buffer): SaslStep | Promise<SaslStep>
}
