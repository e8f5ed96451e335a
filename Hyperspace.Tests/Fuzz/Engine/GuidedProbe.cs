namespace Hyperspace.Fuzz.Engine;

/// <summary>
/// Runs a campaign without seeds, a corpus or a dictionary. Its interface uses only primitive types, so it can also be called in the instrumented load context.
/// </summary>
public static class GuidedProbe
{
    /// <summary>Runs a target for the given number of executions, and returns the corpus size and the number of edges covered.</summary>
    public static int[] Run(string target, int executions)
    {
        var bare = Targets.All.Single(t => t.Name == target) with { Name = "no-corpus", Seeds = () => [], Dictionary = [] };
        var campaign = new Campaign(bare, new CampaignOptions(TimeSpan.FromMinutes(5), Seed: 1) { MaxExecutions = executions });
        campaign.Run();
        return [campaign.Status.Corpus, campaign.Status.Edges];
    }
}
