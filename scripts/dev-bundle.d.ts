/** The directory that holds the bundle of the sources as they are. */
export function devBundle(): string
