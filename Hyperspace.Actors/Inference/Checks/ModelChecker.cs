using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Inference.Checks;

/// <summary>Checks that sellers serve the model that they name, by comparing their logprobs with those of a trusted seller.</summary>
/// <param name="inference">The service that runs and pays for the probes.</param>
/// <param name="report">Receives each conclusive result.</param>
/// <param name="random">The thread-safe source of the prompts.</param>
/// <param name="time">The time source for the timeout.</param>
public sealed class ModelChecker(IInference inference, Action<ReputationCommands.ModelChecked> report, Random random, TimeProvider time)
{
    /// <summary>Checks the sellers of a chat model concurrently. Returns one result per seller, or a refusal if no seller matches.</summary>
    /// <param name="model">The model's name.</param>
    /// <param name="seller">The peer ID of the only seller to check, or null to check the preferred sellers other than this peer.</param>
    /// <param name="reference">The peer ID of the own or circle seller to trust, or null for the preferred one.</param>
    /// <param name="cancellationToken">A token that cancels the checks.</param>
    public async Task<Reply<CheckResult[]>> CheckAsync(string model, string? seller, string? reference, CancellationToken cancellationToken)
    {
        var all = await inference.ListAsync(ProjectScope.Unrestricted, cancellationToken).ConfigureAwait(false);
        var listings = all.Where(listing => WithoutTag(listing.Model) == WithoutTag(model) && listing.Features.HasFlag(ModelFeatures.Chat)).ToList();
        var trusted = listings
            .Where(listing => listing.Relation != SellerRelation.Stranger && (reference ?? listing.Seller) == listing.Seller)
            .OrderBy(listing => listing.Relation)
            .ToList();
        if (reference is not null && trusted.Count == 0)
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                "Invalid reference: expected this peer, a circle member or a trusted peer that sells the model. Nothing was paid."
            );
        }

        var checks = listings
            .Where(listing => listing.Relation != SellerRelation.Own && listing.Seller != reference && (seller ?? listing.Seller) == listing.Seller)
            .Take(CheckLimits.MaxSellers)
            .Select(listing => CheckAsync(listing, trusted.Find(other => other.Seller != listing.Seller), reference is not null, cancellationToken));
        return await Task.WhenAll(checks).ConfigureAwait(false) is { Length: > 0 } results
            ? results
            : new Refusal(ErrorCodes.NotFound, $"Found no other seller of the chat model '{model}' to check. Nothing was paid. See 'hyperspace models list'.");
    }

    // Ollama adds this tag to the names of its models.
    private static string WithoutTag(string model) => model.EndsWith(":latest", StringComparison.Ordinal) ? model[..model.LastIndexOf(':')] : model;

    private async Task<CheckResult> CheckAsync(ModelListing seller, ModelListing? reference, bool isReferenceChosen, CancellationToken cancellationToken)
    {
        if (reference is null)
        {
            return new CheckResult(seller.Seller, null, CheckVerdict.Inconclusive, "No reference: a check needs a second, trusted seller of the model.");
        }

        var (gaps, cost, failure) = await MeasureAsync(seller, reference, cancellationToken).ConfigureAwait(false);
        var (verdict, gap) = LogprobComparison.Judge(gaps);
        (verdict, var reason) = verdict switch
        {
            CheckVerdict.Passed => (verdict, "The logprobs match."),
            CheckVerdict.Failed when seller.Relation == reference.Relation && !isReferenceChosen => (
                CheckVerdict.Inconclusive,
                "Two equally trusted sellers differ. Choose the correct one as the reference."
            ),
            CheckVerdict.Failed => (verdict, "The logprobs differ: another model, quantization or chat template."),
            _ when gap is not null => (verdict, "The gap is too large for a match and too small for a mismatch."),
            _ => (verdict, failure ?? "The seller or the reference returned too few logprobs."),
        };
        if (verdict != CheckVerdict.Inconclusive)
        {
            report(new ReputationCommands.ModelChecked(seller.Seller, seller.Model, verdict == CheckVerdict.Passed));
        }

        return new CheckResult(seller.Seller, reference.Seller, verdict, reason) { Gap = gap, CostMicro = cost };
    }

    private async Task<(List<double> Gaps, ulong CostMicro, string? Failure)> MeasureAsync(
        ModelListing seller,
        ModelListing reference,
        CancellationToken cancellationToken
    )
    {
        using var timeout = new CancellationTokenSource(CheckLimits.Timeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        var (gaps, cost, failure) = (new List<double>(), 0UL, (string?)null);
        try
        {
            for (var i = 0; i < CheckLimits.Probes && failure is null; i++)
            {
                // The reference goes first, so that the seller is not paid for a probe that cannot be compared.
                var probe = Probes.Create(seller.Model, random);
                if (
                    await ProbeAsync(probe, reference, "reference").ConfigureAwait(false) is { Count: > 0 } expected
                    && LogprobComparison.GetGap(expected, await ProbeAsync(probe, seller, "seller").ConfigureAwait(false)) is { } gap
                )
                {
                    gaps.Add(gap);
                }
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            failure = $"The check timed out after {CheckLimits.Timeout.TotalSeconds:0} seconds.";
        }

        return (gaps, cost, failure);

        async Task<IReadOnlyList<TokenLogprob>> ProbeAsync(ChatRequest probe, ModelListing target, string role)
        {
            string? logprobs = null;
            var (request, options) = (probe with { Model = target.Model }, new InferenceOptions { Seller = target.Seller });
            await foreach (var next in inference.ChatAsync(request, options, linked.Token).ConfigureAwait(false))
            {
                logprobs ??= (next as ChatEvent.Text)?.Logprobs ?? (next as ChatEvent.Reasoning)?.Logprobs;
                cost += (next as ChatEvent.Finished)?.CostMicro ?? 0;
                failure = next is ChatEvent.Failed failed ? $"The request to the {role} failed with status {failed.Error.Status}." : failure;
            }

            return LogprobComparison.Parse(logprobs);
        }
    }
}
