/** A location in a file. Lines and columns are one-based. */
export interface FileLocation {
  readonly line: number;
  readonly column?: number;
}

/** A problem at a location, from code that knows neither the file's name nor its format. */
export class LocatedError extends Error {
  override readonly name = 'LocatedError';
  readonly location: FileLocation;
  /** Replaces the format's general remedy. */
  readonly remedy: string | undefined;

  constructor(message: string, location: FileLocation, remedy?: string) {
    super(message);
    this.location = location;
    this.remedy = remedy;
  }
}
