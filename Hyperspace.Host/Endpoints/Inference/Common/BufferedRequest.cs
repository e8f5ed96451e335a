using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>The body of a model request, in pooled memory that counts against a <see cref="BodyBudget"/>. It can be disposed repeatedly.</summary>
internal sealed class BufferedRequest(BodyBudget budget, string tenant) : IDisposable
{
    private readonly PooledBuffer _buffer = new();
    private long _acquired;

    /// <summary>The body. It is valid until this object is disposed.</summary>
    public ReadOnlyMemory<byte> Bytes => _buffer.Written;

    /// <exception cref="ModelRequestException">The body is too large or incomplete.</exception>
    public async Task ReadAsync(HttpContext context, CancellationToken cancellationToken)
    {
        const int MaxBytes = ModelApiLimits.MaxRequestBytes;
        var declared = context.Request.ContentLength;
        context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = MaxBytes + RequestBody.MaxDiscardedBytes;
        RequireAllowed(declared ?? 0);
        await budget.AcquireAsync(tenant, declared ?? MaxBytes, cancellationToken);
        _acquired = declared ?? MaxBytes;
        try
        {
            _buffer.GetMemory((int)(declared ?? 0) + 1);
            while (await context.Request.Body.ReadAsync(_buffer.GetMemory(), cancellationToken) is > 0 and var count)
            {
                _buffer.Advance(count);
                RequireAllowed(Bytes.Length);
            }
        }
        catch (BadHttpRequestException e)
        {
            throw ModelRequestBody.Reject(e.StatusCode, MaxBytes);
        }

        ShrinkTo(Bytes.Length);

        static void RequireAllowed(long bytes)
        {
            if (bytes > MaxBytes)
            {
                throw ModelRequestBody.Reject(StatusCodes.Status413PayloadTooLarge, MaxBytes);
            }
        }
    }

    public void Dispose()
    {
        _buffer.Dispose();
        ShrinkTo(0);
    }

    private void ShrinkTo(long bytes)
    {
        budget.Release(tenant, _acquired - bytes);
        _acquired = bytes;
    }
}
