openapi: 3.1.0
info:
  title: Locks over HTTP
  version: "1"
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: >
    A fair lock for programs without a ZooKeeper client. Claim a lock, ask for the claim until it is held, renew it by asking again, and
    delete it when the work is done. Any instance answers for any claim. An instance that shuts down keeps each lock until it is released or
    its certainFor has passed, and responds to new and waiting claims with 410.
servers:
  - url: /
security:
  - {}
  - token: []
paths:
  /v1/locks/{lock}:
    parameters: [{$ref: '#/components/parameters/lock'}]
    get:
      operationId: look
      summary: Who holds the lock, and how many wait.
      responses:
        '200':
          description: The lock. Without a holder it is free.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Lock'}
        '400': {$ref: '#/components/responses/Refused'}
        '401': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Refused'}
  /v1/locks/{lock}/claims:
    parameters: [{$ref: '#/components/parameters/lock'}]
    post:
      operationId: claim
      summary: Enter the queue of the lock.
      parameters: [{$ref: '#/components/parameters/wait'}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Wish'}
      responses:
        '201':
          description: The claim, with its secret. It holds the lock already if that was free.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/NewClaim'}
        '400': {$ref: '#/components/responses/Refused'}
        '401': {$ref: '#/components/responses/Refused'}
        '410': {$ref: '#/components/responses/Refused'}
        '413': {$ref: '#/components/responses/Refused'}
        '429': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Refused'}
  /v1/locks/{lock}/claims/{claim}:
    parameters:
      - $ref: '#/components/parameters/lock'
      - name: claim
        in: path
        required: true
        description: A claim on this lock. A claim on another lock gets 404.
        schema: {type: string, minLength: 1}
      - name: Claim-Secret
        in: header
        required: true
        description: The secret that came with the claim.
        schema: {type: string, minLength: 1}
    get:
      operationId: renew
      summary: Renew the claim, and learn how it stands.
      parameters: [{$ref: '#/components/parameters/wait'}]
      responses:
        '200':
          description: The claim.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Claim'}
        '400': {$ref: '#/components/responses/Refused'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Refused'}
        '410': {$ref: '#/components/responses/Refused'}
        '502': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Refused'}
    delete:
      operationId: release
      summary: Give the lock back, or the place in its queue.
      responses:
        '204': {description: It is given back. Asking again does no harm.}
        '400': {$ref: '#/components/responses/Refused'}
        '401': {$ref: '#/components/responses/Refused'}
        '403': {$ref: '#/components/responses/Refused'}
        '404': {$ref: '#/components/responses/Refused'}
        '410': {$ref: '#/components/responses/Refused'}
        '502': {$ref: '#/components/responses/Refused'}
        '503': {$ref: '#/components/responses/Refused'}
  /health:
    get:
      operationId: health
      summary: Whether this instance has a connection to ZooKeeper and is not shutting down.
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Health'}
        '503': {$ref: '#/components/responses/Health'}
  /metrics:
    get:
      operationId: metrics
      summary: Figures for Prometheus.
      security: [{}]
      responses:
        '200':
          description: The figures.
          content:
            text/plain: {schema: {type: string}}
components:
  securitySchemes:
    token: {type: http, scheme: bearer}
  parameters:
    lock:
      name: lock
      in: path
      required: true
      schema: {type: string, pattern: '^[A-Za-z0-9_.:@-]{1,100}$', not: {enum: ['.', '..']}}
    wait:
      name: wait
      in: query
      description: >
        How many seconds the response may be held back until the place in the queue has changed. A client that disconnects meanwhile is not
        granted the lock, unless it sends another request for the claim before its turn.
      schema: {type: number, minimum: 0, maximum: 60}
  responses:
    Refused:
      description: What is wrong, and what to do.
      content:
        application/json:
          schema:
            type: object
            required: [error]
            properties:
              error:
                type: object
                required: [message]
                properties: {message: {type: string}}
    Health:
      description: The state of the connection.
      content:
        application/json:
          schema:
            type: object
            required: [connected]
            properties:
              connected: {type: boolean}
              shuttingDown: {type: boolean, description: Present if the instance is shutting down.}
  schemas:
    Wish:
      type: object
      description: Field names are accepted in any letter case.
      properties:
        owner: {type: [string, 'null'], maxLength: 200, description: Who others see in the queue.}
        lifetime:
          type: [number, 'null']
          minimum: 1
          maximum: 300
          default: 10
          description: How many seconds the claim lives without being renewed.
    Claim:
      type: object
      required: [claim, state, renewWithin]
      properties:
        claim: {type: string}
        state: {type: string, enum: [waiting, held]}
        ahead: {type: integer, description: 'How many are ahead, as far as is known.'}
        token: {type: integer, description: By which what the lock protects refuses a former holder.}
        renewWithin: {type: number, description: Seconds until the claim ends unless it is renewed.}
        certainFor:
          type: number
          description: >
            Seconds for which the lock is certainly held, counted from when the request was sent, even if the service shuts down or crashes.
            Stop the work before they have passed.
        shuttingDown:
          type: boolean
          description: Present if the claim's instance is shutting down. Renewals no longer extend certainFor, and the claim ends after it.
    NewClaim:
      allOf:
        - {$ref: '#/components/schemas/Claim'}
        - type: object
          required: [secret]
          properties: {secret: {type: string}}
    Lock:
      type: object
      required: [lock, waiting]
      properties:
        lock: {type: string}
        waiting: {type: integer}
        holder:
          type: object
          required: [owner, token]
          properties: {owner: {type: string}, token: {type: integer}}
