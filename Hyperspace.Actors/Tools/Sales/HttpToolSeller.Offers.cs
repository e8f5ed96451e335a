using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Sales;

/// <content>Combines the payment options of all schemes.</content>
internal sealed partial class HttpToolSeller
{
    private static ChargeRoute CreateRoute(ToolDefinition tool, SaleRequest request) =>
        new(
            PathPrefix + tool.Name + request.Query,
            tool.Streams ? MeteredCall.GetMaxCost(tool) : tool.Price,
            tool.Description,
            ComputeDigest(request.Body.Span)
        )
        {
            IsMetered = tool.Streams,
        };

    // A client takes the first option that it supports. upto is last, because only that scheme needs an approval on chain.
    private async Task<ChargeChallenge> CreateChallengeAsync(ChargeRoute route, string error, CancellationToken cancellationToken)
    {
        var (challenge, uptoOffers) = (charges.Verifier.CreateChallenge(route, error), charges.GetUptoOffersAsync(route));
        var batchOffers = route.IsMetered ? [] : await batch.GetOffersAsync(route.Price, cancellationToken).ConfigureAwait(false);
        return challenge with { X402 = challenge.X402 with { OtherAccepts = [.. batchOffers, .. await uptoOffers.ConfigureAwait(false)] } };
    }

    /// <summary>Serves an MPP session request, and adds the <c>upto</c> options to a 402 response.</summary>
    private async Task<SaleResponse> ServeSessionAsync(RegisteredTool tool, SaleRequest request, CancellationToken cancellationToken)
    {
        var response = await sessions.ServeAsync(tool, request, cancellationToken).ConfigureAwait(false);
        return
            response.Status == 402
            && await CreateChallengeAsync(CreateRoute(tool.Definition, request), "Payment required.", cancellationToken).ConfigureAwait(false)
                is { X402: { OtherAccepts.Count: > 0 } x402 }
            ? response with
            {
                Headers = [.. response.Headers, (X402Headers.Required, x402.ToHeader())],
            }
            : response;
    }

    /// <summary>Checks a Permit2 authorization against the chain. Returns the response that rejects it, or null.</summary>
    private async Task<SaleResponse?> CheckPermitAsync(ChargeAuthorization authorization, ChargeRoute route, CancellationToken cancellationToken) =>
        await charges.CheckPermitAsync(authorization).ConfigureAwait(false) switch
        {
            ({ } problem, _) => await RequirePaymentAsync(route, problem, cancellationToken).ConfigureAwait(false),
            (_, { } refusal) => SaleResponses.Refused(refusal),
            _ => null,
        };

    private async Task<SaleResponse> RequirePaymentAsync(ChargeRoute route, PaymentProblem problem, CancellationToken cancellationToken)
    {
        var challenge = await CreateChallengeAsync(route, problem.X402Error ?? problem.Detail, cancellationToken).ConfigureAwait(false);
        return challenge.X402 is { Accepts: [], OtherAccepts: [] }
            ? SaleResponses.Refused(
                new Refusal(ErrorCodes.InvalidParams, "This peer cannot accept x402 payments for a streaming tool now. Call it with tool.stream.")
            )
            : SaleResponses.PaymentRequired(problem, challenge);
    }
}
