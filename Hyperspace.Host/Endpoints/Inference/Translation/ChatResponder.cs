using System.Globalization;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>Sends the events of one chat completion as an HTTP response, in any format.</summary>
/// <param name="context">The request.</param>
/// <param name="encoder">The response's format.</param>
/// <param name="time">The clock for keep-alives.</param>
/// <param name="onStarted">Receives the event that names the seller.</param>
internal sealed class ChatResponder(HttpContext context, ChatEncoder encoder, TimeProvider time, Func<ChatEvent.Started, Task>? onStarted = null)
{
    /// <summary>The header that pins a request to a seller, and that names the seller of a response.</summary>
    public const string SellerHeader = "Hyperspace-Seller";

    /// <summary>The error of a request that was canceled because the peer is stopping.</summary>
    public static readonly ModelError Stopping = new(503, "unavailable", "The peer is stopping. Output so far is charged. Retry after the peer has restarted.");

    private static readonly ModelError Unfinished = ModelError.Unavailable("The response ended without a finish reason. Retry the request.");

    private static readonly ModelError TooLong = ModelError.Unavailable(
        $"The response exceeds {ModelApiLimits.MaxAnswerCharacters} characters. Output so far is charged. Lower the token limit."
    );

    private bool _isCommitted;

    /// <summary>Sends a JSON response.</summary>
    public static async Task SendJsonAsync(HttpContext context, int status, JsonObject body)
    {
        var bytes = Encoding.UTF8.GetBytes(body.ToJsonString(JsonText.Plain));
        context.Response.StatusCode = status;
        context.Response.ContentType = "application/json";
        context.Response.ContentLength = bytes.Length;
        await context.Response.BodyWriter.WriteAsync(bytes);
    }

    /// <summary>Sends an error, with the headers from which clients learn whether and when to retry.</summary>
    public static Task SendErrorAsync(HttpContext context, ModelError error, JsonObject body)
    {
        if (error.RetryAfter is { } wait)
        {
            context.Response.Headers.RetryAfter = Math.Ceiling(wait.TotalSeconds).ToString(CultureInfo.InvariantCulture);
        }

        // OpenAI's and Anthropic's clients otherwise retry every status from 500.
        if (error.Status >= 500 && ProviderFault.From(error).Kind == FaultKind.Account)
        {
            context.Response.Headers["x-should-retry"] = "false";
        }

        return SendJsonAsync(context, error.Status, body);
    }

    /// <summary>Aggregates the events and sends them as one JSON response.</summary>
    /// <param name="events">The events.</param>
    /// <param name="cancellationToken">Cancels the events. It must fire when the client disconnects.</param>
    public async Task SendWholeAsync(IAsyncEnumerable<ChatEvent> events, CancellationToken cancellationToken)
    {
        var end = await ReadAsync(events, null, cancellationToken);
        await (end is ChatEvent.Finished finished ? SendJsonAsync(context, StatusCodes.Status200OK, encoder.CreateResponse(finished)) : SendErrorAsync(end));
    }

    /// <summary>
    /// Streams the events. A failure before the first output is sent as an HTTP status, unless it takes longer than <see cref="ModelApiLimits.StatusTimeout"/>.
    /// A later failure is sent as an error event, and the connection is then aborted, because some clients ignore that event.
    /// </summary>
    /// <inheritdoc cref="SendWholeAsync" path="/param"/>
    public async Task StreamAsync(IAsyncEnumerable<ChatEvent> events, CancellationToken cancellationToken)
    {
        using var stream = new EventStreamWriter(context.Response.BodyWriter);
        var end = await ReadAsync(events, stream, cancellationToken);
        if (end is ChatEvent.Failed && !_isCommitted)
        {
            await SendErrorAsync(end);
            return;
        }

        Commit();
        encoder.Write(end, stream);
        if (end is ChatEvent.Failed)
        {
            await AbortAsync(context, time);
        }
    }

    /// <summary>Sends what has been written, and then aborts the connection.</summary>
    public static async Task AbortAsync(HttpContext context, TimeProvider time)
    {
        // Aborting discards the data that Kestrel has not sent, and Node's fetch discards data that it has not delivered. A client that reads the error
        // disconnects, which ends the wait.
        await context.Response.BodyWriter.FlushAsync(CancellationToken.None);
        await Task.Delay(ModelApiLimits.AbortDelay, time, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        context.Abort();
    }

    /// <summary>Passes the output to the encoder, and returns the event that ends the response.</summary>
    private async Task<ChatEvent> ReadAsync(IAsyncEnumerable<ChatEvent> events, EventStreamWriter? stream, CancellationToken cancellationToken)
    {
        using var ended = new CancellationTokenSource();
        var keepAlive = stream is null ? null : Task.Delay(ModelApiLimits.StatusTimeout, time, ended.Token);
        var unflushed = 0;
        try
        {
            await using var reader = events.GetAsyncEnumerator(cancellationToken);
            while (true)
            {
                var next = reader.MoveNextAsync();
                if (stream is not null && (!next.IsCompleted || unflushed >= ModelApiLimits.MaxUnflushedEvents))
                {
                    // These waits take no token, because the reader cannot be disposed while it is moving.
                    var moving = next.AsTask();
                    next = new ValueTask<bool>(moving);
                    await FlushAsync();
                    while (!moving.IsCompleted && await Task.WhenAny(moving, keepAlive!) != moving)
                    {
                        keepAlive = Task.Delay(ModelApiLimits.KeepAliveInterval, time, ended.Token);
                        Commit();
                        encoder.WriteKeepAlive(stream);
                        await FlushAsync();
                    }

                    unflushed = 0;
                }

                if ((await next ? await HandleAsync(reader.Current, stream) : new ChatEvent.Failed(Unfinished)) is { } end)
                {
                    return end;
                }

                unflushed++;
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // If the client disconnected instead, the error is discarded.
            return new ChatEvent.Failed(Stopping);
        }
        finally
        {
            await ended.CancelAsync();
        }
    }

    /// <summary>Handles one event. Returns the event that ends the response, or null if the response continues.</summary>
    private async ValueTask<ChatEvent?> HandleAsync(ChatEvent chatEvent, EventStreamWriter? stream)
    {
        switch (chatEvent)
        {
            case ChatEvent.Started started:
                await (onStarted?.Invoke(started) ?? Task.CompletedTask);
                encoder.Model = started.Model;
                if (!_isCommitted)
                {
                    context.Response.Headers[SellerHeader] = started.Seller;
                }

                break;
            case ChatEvent.Payment { Header: var (name, value) } when !_isCommitted:
                context.Response.Headers[name] = value;
                break;
            case ChatEvent.Payment payment:
                Commit();
                stream!.WriteRaw(Encoding.UTF8.GetBytes(payment.Frame));
                break;
            case ChatEvent.Output output when stream is null:
                encoder.Answer.Add(output);
                break;
            case ChatEvent.Output:
                Commit();
                encoder.Write(chatEvent, stream!);
                break;
            default:
                return chatEvent;
        }

        return encoder.Answer.Size > ModelApiLimits.MaxAnswerCharacters ? new ChatEvent.Failed(TooLong) : null;
    }

    private void Commit()
    {
        if (!_isCommitted)
        {
            _isCommitted = true;
            context.Response.ContentType = "text/event-stream";
            context.Response.Headers.CacheControl = "no-cache";
        }
    }

    private ValueTask<FlushResult> FlushAsync() => _isCommitted ? context.Response.BodyWriter.FlushAsync(CancellationToken.None) : default;

    private Task SendErrorAsync(ChatEvent end)
    {
        var error = ((ChatEvent.Failed)end).Error;
        return SendErrorAsync(context, error, encoder.CreateError(error));
    }
}
