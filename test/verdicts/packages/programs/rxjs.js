import { delay, interval, map, take, toArray } from 'rxjs';

interval(20)
  .pipe(
    take(12),
    delay(50),
    map((value) => value * value),
    toArray(),
  )
  .subscribe((values) => console.log(values));
