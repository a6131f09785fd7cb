import { applyChange, MapCopies } from './apply-change.ts'
import type {
  MetadataChange,
  MetadataImage,
  MetadataStore,
} from '../../kafka/internal-topics/metadata/image.ts'
import type { Steps } from '../../base/concurrency/steps.ts'

/**
 * A metadata store that writes nothing, for a read-only broker. Its changes last only as long as
 * the process.
 */
export class MemoryMetadataStore implements MetadataStore {
  #image: MetadataImage

  constructor(image: MetadataImage) {
    this.#image = image
  }

  get image(): MetadataImage {
    return this.#image
  }

  apply(changes: readonly MetadataChange[]): MetadataImage {
    const copies = new MapCopies()
    for (const change of changes) this.#image = applyChange(this.#image, change, copies)
    return this.#image
  }

  *change(decide: () => readonly MetadataChange[]): Steps<boolean> {
    yield
    const changes = decide()
    this.apply(changes)
    return changes.length > 0
  }

  close(): void {
    // Nothing is open.
  }
}
