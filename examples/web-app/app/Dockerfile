FROM node:24-alpine
COPY server.js /app/
USER node
CMD ["node", "/app/server.js"]
