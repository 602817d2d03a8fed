import { color } from 'chart.js/helpers';

/** Returns the current value of a CSS custom property, which differs between light and dark mode. */
export function property(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}

export function pixels(name: string): number {
  return Number.parseFloat(property(name));
}

/** Mixes a colour with the background. The result is opaque, because overlapping transparent bars would show seams. */
export function paler(name: string): string {
  return color(property(name))
    .mix(color(property('page')), 2 / 3)
    .rgbString();
}

export function translucent(name: string): string {
  return color(property(name)).alpha(0.8).rgbString();
}
