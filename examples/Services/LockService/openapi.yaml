openapi: 3.1.0
info:
  title: Locks over HTTP
  version: "1"
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: >
    A fair lock for applications without a ZooKeeper client. Create a claim, poll it until it holds the lock, renew it by polling again, and
    delete it when the work is done. Any instance can serve any claim. An instance that shuts down keeps each lock until it is released or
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
      summary: Get the lock's holder and the number of waiters.
      responses:
        '200':
          description: The state of the lock. It is free if there is no holder.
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
      summary: Create a claim, which joins the lock's queue.
      parameters: [{$ref: '#/components/parameters/wait'}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Wish'}
      responses:
        '201':
          description: The claim, with its secret. If the lock was free, the claim already holds it.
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
        description: The secret that was returned when the claim was created.
        schema: {type: string, minLength: 1}
    get:
      operationId: renew
      summary: Renew the claim and get its state.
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
      summary: Release the lock or leave its queue.
      responses:
        '204': {description: The claim is released. The request is safe to repeat.}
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
  /ready:
    get:
      operationId: ready
      summary: Whether a quorum of ZooKeeper servers responds, and this instance is not shutting down.
      security: [{}]
      responses:
        '200': {$ref: '#/components/responses/Readiness'}
        '503': {$ref: '#/components/responses/Readiness'}
  /metrics:
    get:
      operationId: metrics
      summary: Get metrics in the Prometheus text format.
      security: [{}]
      responses:
        '200':
          description: The metrics.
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
        The maximum number of seconds to wait for the claim's position in the queue to change. A client that disconnects meanwhile is not
        granted the lock, unless it sends another request for the claim before its turn.
      schema: {type: number, minimum: 0, maximum: 60}
  responses:
    Refused:
      description: An error message that describes the problem and how to fix it.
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
    Readiness:
      description: Whether the instance can grant locks.
      content:
        application/json:
          schema:
            type: object
            required: [ready]
            properties:
              ready: {type: boolean}
  schemas:
    Wish:
      type: object
      description: Field names are accepted in any letter case.
      properties:
        owner: {type: [string, 'null'], maxLength: 200, description: The name that other clients see in the queue.}
        lifetime:
          type: [number, 'null']
          minimum: 1
          maximum: 300
          default: 10
          description: The number of seconds for which the claim lasts without a renewal.
    Claim:
      type: object
      required: [claim, state, renewWithin]
      properties:
        claim: {type: string}
        state: {type: string, enum: [waiting, held]}
        ahead: {type: integer, format: int32, description: 'The number of contenders ahead in the queue, if known.'}
        token: {type: integer, format: int64, description: The fencing token that lets the protected resource reject a stale holder.}
        renewWithin: {type: number, description: Seconds until the claim ends unless it is renewed.}
        certainFor:
          type: number
          description: >
            Seconds for which the lock is certainly held, counted from when the request was sent, even if the service shuts down or crashes.
            Stop the work before this time has passed.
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
        waiting: {type: integer, format: int32}
        holder:
          type: object
          required: [owner, token]
          properties: {owner: {type: string}, token: {type: integer, format: int64}}
