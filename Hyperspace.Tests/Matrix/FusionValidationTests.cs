using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Tests.Matrix;

/// <summary>Tests which outcomes are used to select the ranker mixture, and when the mixtures are evaluated.</summary>
public sealed class FusionValidationTests
{
    private const string Self = "me";
    private const string Query = "will it rain tomorrow?";

    [Fact]
    public void Run_counts_as_one_trial_per_capability_and_does_not_validate_against_itself()
    {
        using var once = CreateState();
        using var often = CreateState();
        Assert.Equal(["p/sky"], once.Learn([new CapabilityOutcome("p/sky", true)], Query, []));
        Assert.Equal(["p/sky"], often.Learn([new CapabilityOutcome("p/sky", false), .. Enumerable.Repeat(new CapabilityOutcome("p/sky", true), 5)], Query, []));
        Assert.Equal(1, once.Fusion.Trials);
        Assert.Equal(1, often.Fusion.Trials);

        // Mixtures that use learned outcomes earn no more credit than the keyword-only mixture.
        Assert.Equal(once.Fusion.Credits.AsEnumerable(), often.Fusion.Credits);
        Assert.Equal(6UL, often.Model.Find(OutcomeSource.Private, "p/sky").Outcomes);
    }

    [Fact]
    public void All_outcomes_of_a_run_are_evaluated_before_any_is_learned()
    {
        CapabilityOutcome sky = new("p/sky", true),
            papers = new("p/papers", true);
        using var forth = CreateState();
        using var back = CreateState();
        forth.Learn([sky, papers], Query, []);
        back.Learn([papers, sky], Query, []);
        Assert.Equal(2, forth.Fusion.Trials);
        Assert.Equal(forth.Fusion.Credits.AsEnumerable(), back.Fusion.Credits);
    }

    private static MatrixState CreateState()
    {
        var state = new MatrixState(new MatrixStore(null), Self, trust: null);
        Put("p/papers", "Finds papers about rain and physics.");
        Put("p/sky", "Knows the sky over every city.");
        Put("friend/own", "Will it rain?");
        return state;

        void Put(string id, string description) =>
            state.Index.Put(new Capability(id, "tool", id.Split('/')[1], description, [], id.Split('/')[0]), long.MaxValue);
    }
}
