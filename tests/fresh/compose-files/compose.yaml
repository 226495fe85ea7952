# A shop as its authors would publish it. Image names begin with localhost:5000, so that a pull fails on the machine itself.
services:
  proxy:
    image: localhost:5000/proxy
    command: nginx -g "daemon off;"
    restart: always
    stop_signal: SIGQUIT
    ports:
      - "80:80"
    volumes:
      - ./nginx.conf:/etc/nginx/nginx.conf:ro
    depends_on:
      - app
  app:
    image: localhost:5000/app
    command: shop serve
    restart: unless-stopped
    env_file: app.env
    volumes:
      - ./uploads:/uploads
    healthcheck:
      test: ["CMD", "shop", "check"]
      interval: 5s
      timeout: 20s
    depends_on:
      migrate:
        condition: service_completed_successfully
      cache:
        condition: service_started
  migrate:
    image: localhost:5000/app
    command: shop migrate
    env_file: app.env
    depends_on:
      db:
        condition: service_healthy
  scheduler:
    image: localhost:5000/app
    command: shop tick ${CLIENT}
    restart: always
  db:
    image: localhost:5000/postgres
    command: database
    restart: always
    stop_signal: SIGINT
    volumes:
      - db:/var/lib/postgresql/data
    healthcheck:
      test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-U", "shop"]
      interval: 5s
      timeout: 20s
      start_period: 2m
  cache:
    image: localhost:5000/redis
    command: redis-server --dir /data --appendonly yes --protected-mode no
    restart: unless-stopped
    volumes:
      - cache:/data
volumes:
  db:
  cache:
