import type { CheckOptions } from './check/options.ts';
import type { ChaosOptions, NightlyOptions, ReplayOptions, ShrinkOptions } from './options.ts';

/** A call of the API as data, which can be sent to another process. */
export type ApiCall =
  | { readonly name: 'run' | 'batch'; readonly options: ChaosOptions }
  | { readonly name: 'replay'; readonly path: string; readonly options: ReplayOptions }
  | { readonly name: 'shrink'; readonly path: string; readonly options: ShrinkOptions }
  | { readonly name: 'check'; readonly path: string; readonly options: CheckOptions }
  | { readonly name: 'nightly'; readonly options: NightlyOptions };
