import { color } from 'chart.js/helpers';

/**
 * Returns the current value of a CSS custom property, which differs between light and dark mode.
 */
export function cssVariable(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}

export function cssPixels(name: string): number {
  return Number.parseFloat(cssVariable(name));
}

/**
 * Mixes a colour with the background. The result is opaque, because overlapping transparent bars
 * would show seams.
 */
export function lighten(name: string): string {
  return color(cssVariable(name))
    .mix(color(cssVariable('page')), 2 / 3)
    .rgbString();
}

export function translucent(name: string): string {
  return color(cssVariable(name)).alpha(0.8).rgbString();
}
