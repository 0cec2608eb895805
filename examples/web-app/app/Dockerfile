FROM node:26-alpine
COPY server.js /app/
USER node
CMD ["node", "/app/server.js"]
