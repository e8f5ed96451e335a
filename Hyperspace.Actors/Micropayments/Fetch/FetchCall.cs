using System.Security.Cryptography;
using System.Text.Json;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>
/// Executes one HTTP fetch. If the server requires payment, the call selects one of the offered payment options and reserves the amount from the session's
/// budget. The payment authorization is persisted before it is sent. The reservation is committed or released as soon as the outcome is known.
/// </summary>
/// <param name="services">The peer-wide dependencies of fetches.</param>
/// <param name="journal">The actor that persists each event and replies with the updated <see cref="Authorization"/> or a <see cref="Refusal"/>.</param>
/// <param name="command">The caller's fetch command.</param>
/// <param name="call">The validated HTTP request.</param>
internal sealed partial class FetchCall(FetchServices services, IActorRef journal, FetchCommands.Fetch command, HttpCall call)
{
    // Some servers issue the same challenge to two calls. A retry gets a new challenge.
    private const int MaxChallenges = 5;
    private static readonly TimeSpan JournalTimeout = TimeSpan.FromSeconds(30);
    private readonly DateTimeOffset _startedAt = services.Time.GetUtcNow();
    private readonly long _started = services.Time.GetTimestamp();

    /// <summary>The caller's fetch command.</summary>
    public FetchCommands.Fetch Command => command;

    /// <summary>Whether the server has requested payment.</summary>
    public bool IsPaymentRequested { get; private set; }

    /// <summary>Computes a hash of the request's method, URL, headers and body.</summary>
    public static string ComputeFingerprint(FetchCommands.Fetch command)
    {
        var headers = command.Headers.OrderBy(h => h.Key, StringComparer.Ordinal).Select(h => new[] { h.Key, h.Value });
        object?[] parts = [command.Method, command.Url, headers, command.BodyFile is { } file ? new[] { file.Hash } : command.Body];
        return Convert.ToHexStringLower(SHA256.HashData(JsonSerializer.SerializeToUtf8Bytes(parts)));
    }

    /// <summary>Sends the request and pays if the server requires it. At most one payment authorization is created, with the given sequence number.</summary>
    public async Task<Reply<FetchResponse>> RunAsync(int number)
    {
        var check = await GetReservation().CheckAsync(Amount.Zero(command.MaxPrice.Currency)).ConfigureAwait(false);
        if (check.Refusal is { } refusal && !check.IsUnexpected)
        {
            return refusal;
        }

        if (check.Value is { Allowed: false } verdict)
        {
            return new Refusal(verdict.Code!, verdict.Reason!);
        }

        for (var attempt = 1; ; attempt++)
        {
            services.Traffic?.RecordRequest(call.Method, call.Url, call.LoggedBody, hasPayment: false);
            var (response, failure) = await SendAsync(services.Client.SendAsync).ConfigureAwait(false);
            if (response is not { Status: 402 })
            {
                return await CompleteWithoutPaymentAsync(response, failure).ConfigureAwait(false);
            }

            IsPaymentRequested = true;
            if (call.Url.Scheme != Uri.UriSchemeHttps && !PublicAddresses.IsLoopback(call.Url.Host))
            {
                return new Refusal(
                    ErrorCodes.PaymentRequired,
                    $"{call.Url.Authority} requires payment, but the URL does not use HTTPS, so an attacker could redirect the payment. Nothing was signed."
                );
            }

            var (offer, chain, noOffer) = OfferSelector.Choose(
                response,
                call.Digest,
                command.MaxPrice,
                services.Chains?.All ?? [],
                services.Stripe is not null,
                HasAuthorization,
                services.Time.GetUtcNow()
            );
            if (noOffer is not null)
            {
                return noOffer;
            }

            var outcome = await PayAsync(number, offer!, chain).ConfigureAwait(false);
            if (outcome.Refusal is not { Code: ErrorCodes.Conflict } || attempt == MaxChallenges)
            {
                return outcome;
            }
        }
    }

    /// <summary>Resends an earlier payment authorization instead of signing a new one.</summary>
    public Task<Reply<FetchResponse>> ResendAsync(Authorization authorization) => SendPaidAsync(authorization, isResend: true);

    private bool HasAuthorization => call.Headers.Keys.Any(h => h.Equals("Authorization", StringComparison.OrdinalIgnoreCase));

    private async Task<Reply<FetchResponse>> CompleteWithoutPaymentAsync(BufferedHttpResponse? response, string? failure)
    {
        var reservation = GetReservation();
        if (response is null)
        {
            var message = $"{call.Url.Authority} did not respond. Nothing was paid. Reason: {failure}";
            return await reservation.RejectAsync(new(ErrorCodes.PeerUnreachable, message)).ConfigureAwait(false);
        }

        if (await reservation.OpenAsync().ConfigureAwait(false) is { } refused)
        {
            return refused;
        }

        await CommitAsync(reservation, Amount.Zero(command.MaxPrice.Currency), response).ConfigureAwait(false);
        return CreateResponse(response, FetchPayment.None, null);
    }

    /// <summary>Returns the reservation of an authorization, or a new one.</summary>
    private Reservation GetReservation(FetchEvents.Authorized? signed = null)
    {
        var id = signed?.ReservationId ?? $"fetch-{Reservation.NewId()}";
        var input = $"{call.Method} {call.Url.GetLeftPart(UriPartial.Path)}";
        return services.GetReservation(signed?.SessionId ?? command.SessionId, id, call.Url, input, ComputeFingerprint(command), _startedAt);
    }

    private async Task<Reply<Authorization>> RecordAsync(FetchEvent evt)
    {
        try
        {
            return Reply<Authorization>.FromMessageOrRefuse(await journal.AskAsync<object>(new PersistFetchEvent(evt), JournalTimeout).ConfigureAwait(false));
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.JournalFailed, "The write to the payments journal timed out, so nothing was sent.");
        }
    }

    private async Task<(T? Answer, string? Failure)> SendAsync<T>(Func<HttpCall, CancellationToken, Task<T>> send, TimeSpan? maxWait = null)
        where T : class?
    {
        using var deadline = new TimedCancellation(command.Timeout, services.Time);
        using var limits = new RateLimitScope(maxWait < command.Timeout ? maxWait.Value : command.Timeout, services.Time, deadline.Token);
        try
        {
            return (await send(call, deadline.Token).ConfigureAwait(false), null);
        }
        catch (OperationCanceledException) when (deadline.TimedOut)
        {
            return (null, $"The request timed out after {command.Timeout.TotalMilliseconds:0} ms.");
        }
        catch (Exception e) when (e is HttpRequestException or IOException)
        {
            var reason = e.InnerException is AddressRefusedException refused ? refused.Message : e.Message;
            return (null, reason.TrimEnd('.') + ".");
        }
    }

    private Reply<FetchResponse> CreateResponse(BufferedHttpResponse response, FetchPayment payment, Authorization? authorization)
    {
        if (response.Loss is { } loss)
        {
            var cost = payment switch
            {
                FetchPayment.Paid => $"{authorization!.Amount} was paid. Idempotency key '{command.IdempotencyKey}' resends that payment, and signs no other.",
                FetchPayment.None => "Nothing was paid.",
                _ => $"{authorization!.Amount} stays reserved until its outcome is known.",
            };
            return loss with { Message = $"The server's response could not be stored. {loss.Message} {cost}" };
        }

        var duration = services.Time.GetElapsedTime(_started);
        return new FetchResponse(
            response.Status,
            response.Headers,
            response.Text,
            response.File,
            payment,
            authorization?.ToReceipt(),
            command.IdempotencyKey,
            duration
        );
    }

    private static Task<SessionView?> CommitAsync(Reservation reservation, Amount cost, BufferedHttpResponse? response)
    {
        var error = response is { IsSuccess: true } ? null : ErrorText.Format(ErrorCodes.ToolFailed, $"The server returned HTTP {response?.Status}.");
        var output = response is { Text: "", File: { } file } ? $"[{file.MimeType ?? "a file"}, {file.Size} bytes]" : response?.Text;
        return reservation.CommitAsync(cost, error ?? response?.Loss?.ToErrorText(), output);
    }

    private static string FormatCause(BufferedHttpResponse? response, string? failure) =>
        response is null ? $" ({failure!.TrimEnd('.')})" : $" (the server returned HTTP {response.Status}{PaymentVerdict.FromResponse(response).Explanation})";
}

/// <summary>A command that persists a fetch event. The reply is the updated <see cref="Authorization"/> or a <see cref="Refusal"/>.</summary>
internal sealed record PersistFetchEvent(FetchEvent Event);
