using System.Net;
using Hyperspace.Actors.Runtime.Common;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Hyperspace.Host.Common;

/// <summary>
/// Reads HTTP request bodies up to a size limit. An oversized body is rejected as soon as it is detected. Kestrel then reads and discards the rest for up to
/// five seconds. This lets a client that is still sending receive the error response instead of a broken pipe.
/// </summary>
internal static class RequestBody
{
    /// <summary>
    /// The maximum number of bytes of an oversized request body that are read and discarded before the connection is closed. The count includes the framing
    /// bytes of chunked encoding.
    /// </summary>
    public const int MaxDiscardedBytes = 16 * 1024 * 1024;

    /// <summary>
    /// Raises Kestrel's own limit on the body size to <see cref="MaxDiscardedBytes"/>. Bodies up to that size then reach <see cref="ReadAsync"/>, which applies
    /// the actual, lower limit.
    /// </summary>
    public static void DrainOversizedBodies(this KestrelServerLimits limits) => limits.MaxRequestBodySize = MaxDiscardedBytes;

    /// <summary>
    /// Reads the request body. Returns a null body and an HTTP error status if the body exceeds <paramref name="maxBytes"/> or the client stops sending.
    /// </summary>
    public static async Task<(MemoryStream? Body, HttpStatusCode Refused)> ReadAsync(HttpRequest request, int maxBytes, CancellationToken cancellationToken)
    {
        if (request.ContentLength > maxBytes)
        {
            return (null, HttpStatusCode.RequestEntityTooLarge);
        }

        try
        {
            if (await BoundedReader.ReadAsync(request.Body, maxBytes, cancellationToken) is not { } body)
            {
                return (null, HttpStatusCode.RequestEntityTooLarge);
            }

            return (new MemoryStream(body, 0, body.Length, writable: false, publiclyVisible: true), default);
        }
        catch (Microsoft.AspNetCore.Http.BadHttpRequestException e)
        {
            return (null, (HttpStatusCode)e.StatusCode);
        }
    }
}
