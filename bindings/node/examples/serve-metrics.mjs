// SPDX-License-Identifier: MIT
// A handler for node:http or Express that serves Holdfast's metrics to Prometheus.
import { metrics } from 'holdfast-locks';

export async function serveMetrics(request, response) {
  const snapshot = await metrics();
  response.setHeader('Content-Type', snapshot.contentType);
  response.end(snapshot.toString());
}
