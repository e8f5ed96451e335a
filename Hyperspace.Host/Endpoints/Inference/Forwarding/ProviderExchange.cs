using System.Net;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Http;
using Yarp.ReverseProxy.Forwarder;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>A request that is ready to be forwarded.</summary>
/// <param name="Url">The provider's endpoint.</param>
/// <param name="Key">The provider's API key, or null.</param>
/// <param name="IsStream">Whether the client asked for a stream.</param>
/// <param name="Buffer">The owner of the bodies' memory.</param>
/// <param name="Bodies">The bodies to try in order. If there are two, the first also asks for the usage, which some providers reject.</param>
internal sealed record ForwardedRequest(Uri Url, string? Key, bool IsStream, BufferedRequest Buffer, Queue<List<ReadOnlyMemory<byte>>> Bodies)
{
    /// <summary>Remembers whether the provider rejects the request for the usage.</summary>
    public required OptionalParameters.Trial UsageTrial { get; init; }
}

/// <summary>Forwards one request with YARP, relays the response, and reports the usage to the request's charge.</summary>
/// <param name="context">The client's request.</param>
/// <param name="request">The request for the provider.</param>
/// <param name="answer">The observer of the response.</param>
/// <param name="charge">The request's charge.</param>
/// <param name="time">The time provider.</param>
/// <param name="onAnswered">Awaited once if the answer is whole, before the client receives its end.</param>
internal sealed class ProviderExchange(
    HttpContext context,
    ForwardedRequest request,
    AnswerObserver answer,
    ProviderCharge charge,
    TimeProvider time,
    Func<Task> onAnswered
)
{
    private const string WithheldHeader = "Hyperspace-Withheld";

    private static readonly ForwarderRequestConfig Settings = new() { ActivityTimeout = ModelApiLimits.ProviderTimeout, Version = HttpVersion.Version11 };

    private static readonly ModelError Broken = ModelError.Unavailable(
        "The model provider is unreachable, or its response was interrupted. Retry the request."
    );

    private ProviderFault? _fault;
    private bool _isRelayed;
    private bool _rejectsUsage;
    private bool _hasSucceeded;

    /// <summary>Whether another provider can take the request, so that this provider's own fault is not relayed.</summary>
    public bool MayFailOver { get; init; }

    /// <summary>Whether the request did not run, and the client has received nothing.</summary>
    public bool FailsOver { get; private set; }

    /// <summary>The status of the provider's error, or null.</summary>
    public int? FaultStatus => _fault?.Status;

    /// <summary>Whether the provider gave a whole answer.</summary>
    public bool IsAnswered { get; private set; }

    /// <summary>Returns null if the client has the provider's whole response, and otherwise the reason that it does not.</summary>
    public async Task<ModelError?> RunAsync(IHttpForwarder proxy, HttpMessageInvoker provider, CancellationToken stopping)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(charge.Exhausted, charge.Canceled);
        using var stop = new TimedCancellation(ModelApiLimits.ProviderTimeout, time, stopping, ended.Token);

        // Many clients disconnect at the finish reason, just before the usage arrives.
        await using var leaving = context.RequestAborted.Register(() => stop.Restart(answer.IsComplete ? ModelApiLimits.AbortDelay : TimeSpan.Zero));
        bool isSent;
        do
        {
            _rejectsUsage = false;
            _fault = null;
            context.Response.StatusCode = StatusCodes.Status200OK;
            using var body = new SegmentStream(request.Bodies.Dequeue());
            context.Request.Body = body;
            context.Request.ContentLength = body.Length;
            context.Request.Headers.TransferEncoding = default;
            var transformer = new ProviderTransformer(request.Url, request.Key, (headers, response) => RespondAsync(headers, response, body, stop));
            await proxy.SendAsync(context, request.Url.GetLeftPart(UriPartial.Authority), provider, Settings, transformer, stop.Token);
            isSent = body.IsSent;
        } while (_rejectsUsage);

        var isCanceled = stop.Token.IsCancellationRequested || context.RequestAborted.IsCancellationRequested;
        FailsOver |= MayFailOver && !isSent && !isCanceled && !_hasSucceeded && !_isRelayed && !context.Response.HasStarted;
        Settle(isAbandoned: isSent && isCanceled && !_isRelayed);
        return _isRelayed switch
        {
            true => null,
            _ when charge.Canceled.IsCancellationRequested => ProviderCharge.CanceledError,
            _ when charge.Exhausted.IsCancellationRequested => ProviderCharge.ExhaustedError,
            _ => stopping.IsCancellationRequested ? ChatResponder.Stopping : Broken,
        };
    }

    private void Settle(bool isAbandoned)
    {
        if (answer.Reported is { } usage)
        {
            charge.Report(usage);
        }
        else if ((_fault ?? answer.Fault) is { } fault)
        {
            charge.Fail(fault);
        }
        else if (!(_hasSucceeded || isAbandoned))
        {
            charge.Fail(ProviderFault.From(context.Response.StatusCode, code: null, Broken.Message));
        }
    }

    /// <summary>Reads the error of a request that did not run. The body stays available for the client.</summary>
    private async Task<ProviderFault?> ReadFaultAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        if (response.IsSuccessStatusCode && !(MayFailOver && response.Content.Headers.ContentType?.MediaType == "application/json" && !request.IsStream))
        {
            return null;
        }

        await response.Content.LoadIntoBufferAsync(ModelApiLimits.MaxResponseBytes, cancellationToken);
        var body = await response.Content.ReadAsByteArrayAsync(cancellationToken);
        if (!response.IsSuccessStatusCode)
        {
            return ProviderFault.Read((int)response.StatusCode, body, request.Key);
        }

        // OpenRouter sends status 200 before its provider has answered.
        var copy = new AnswerObserver(ModelRoute.Chat);
        copy.ReadBody(body);
        return copy.Reported is null && copy.Seen == default ? copy.Fault : null;
    }

    // YARP catches an exception of this method, and reports it as a failed exchange.
    private async Task RespondAsync(ProviderTransformer headers, HttpResponseMessage response, SegmentStream body, TimedCancellation stop)
    {
        // The status alone decides if the body breaks off.
        _hasSucceeded = response.IsSuccessStatusCode;
        FailsOver = MayFailOver && !_hasSucceeded && ProviderFault.From((int)response.StatusCode, code: null, reason: "").IsProviders();
        _fault = await ReadFaultAsync(response, stop.Token);
        FailsOver = MayFailOver && _fault is not null && _fault.IsProviders();
        var asksForUsage = request.Bodies.Count > 0;
        _rejectsUsage = asksForUsage && _fault is not null && _fault.Names("stream_options") && request.UsageTrial.TryOmit(_fault);
        if (FailsOver || _rejectsUsage)
        {
            return;
        }

        // A response can take minutes, during which the request's memory is not needed.
        if (body.IsSent)
        {
            await body.DisposeAsync();
            request.Bodies.Clear();
            request.Buffer.Dispose();
        }

        if (_hasSucceeded)
        {
            request.UsageTrial.Confirm();
        }

        await headers.CopyHeadersAsync(context, response);
        var type = response.Content.Headers.ContentType?.MediaType;
        var isStream = type == "text/event-stream" || (request.IsStream && _hasSucceeded && type != "application/json");
        if (isStream)
        {
            context.Response.Headers[WithheldHeader] = asksForUsage ? "usage" : null;
            await context.Response.BodyWriter.FlushAsync(stop.Token);
        }

        var relay = new ResponseRelay(context.Response, request.Key, answer, () => OnReadAsync(stop)) { HidesUsage = asksForUsage };
        await relay.CopyAsync(await response.Content.ReadAsStreamAsync(stop.Token), isStream, stop.Token);
        _isRelayed = true;
    }

    private async ValueTask OnReadAsync(TimedCancellation stop)
    {
        charge.Seen = answer.Seen;
        if (!context.RequestAborted.IsCancellationRequested)
        {
            stop.Restart(ModelApiLimits.ProviderTimeout);
        }
        else if (!answer.IsComplete)
        {
            await stop.CancelAsync();
        }

        if (_hasSucceeded && answer is { IsComplete: true, HasFailed: false } && !IsAnswered)
        {
            IsAnswered = true;
            await onAnswered();
        }
    }
}
