import { createHmac } from 'node:crypto';
import { Body, type CanActivate, Controller, type ExecutionContext, Injectable, Post, UnauthorizedException } from '@nestjs/common';
import argon2 from 'argon2';
import { IsEmail, MinLength } from 'class-validator';
import { PrismaService } from '@app/infra/prisma.service.js';

class Credentials {
  @IsEmail() email!: string;
  @MinLength(8) password!: string;
}
const sign = (id: string) => `${id}.${createHmac('sha256', process.env.SESSION_SECRET!).update(id).digest('base64url')}`;

@Controller('auth')
export class AuthController {
  constructor(private readonly prisma: PrismaService) {}

  @Post('signup')
  async signup(@Body() { email, password }: Credentials) {
    const passwordHash = await argon2.hash(password);
    await this.prisma.user.upsert({ where: { email }, create: { email, passwordHash }, update: {} });
    return {};
  }

  @Post('login')
  async login(@Body() { email, password }: Credentials) {
    const user = await this.prisma.user.findUnique({ where: { email } });
    if (!user || !(await argon2.verify(user.passwordHash, password))) throw new UnauthorizedException();
    return { token: sign(user.id) };
  }
}

@Injectable()
export class AuthGuard implements CanActivate {
  canActivate(context: ExecutionContext) {
    const request = context.switchToHttp().getRequest();
    const token = String(request.headers.authorization).replace('Bearer ', '');
    request.userId = token.split('.')[0];
    return sign(request.userId) === token;
  }
}
