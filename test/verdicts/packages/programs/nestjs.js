import 'reflect-metadata';
import { Controller, Get, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';

class Greetings {
  greet() {
    return { hello: 'you' };
  }
}
Get('hello')(Greetings.prototype, 'greet', Object.getOwnPropertyDescriptor(Greetings.prototype, 'greet'));
Controller()(Greetings);
class App {}
Module({ controllers: [Greetings] })(App);

const app = await NestFactory.create(App, { logger: false });
await app.listen(3000);
const response = await fetch('http://127.0.0.1:3000/hello');
console.log(response.status, await response.json());
process.exit();
