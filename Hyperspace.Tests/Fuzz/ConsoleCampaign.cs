using System.Globalization;
using Hyperspace.Fuzz.Engine;

namespace Hyperspace.Fuzz;

/// <summary>Runs a fuzzing campaign that prints its progress, saves findings in the source tree, and exits if an input hangs.</summary>
internal sealed class ConsoleCampaign(FuzzTarget target, CampaignOptions options)
{
    private static readonly TimeSpan HangTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private const int SecondsBetweenLines = 30;
    private readonly CorpusFolder _corpus = CorpusFolder.ForTarget(target);

    /// <summary>Runs the campaign to completion. Returns false if there were findings.</summary>
    public bool Run(bool minimise)
    {
        using var last = new LastInput(target.Name);
        var campaign = new Campaign(target, options) { OnFinding = OnFinding, OnExecuting = last.Write };
        Console.WriteLine($"{target.Name}: seed {options.Seed}, {_corpus.Read().Count} inputs in the corpus; the current input is written to {last.Path}");
        var ticks = 0;
        using (new Timer(_ => Watch(campaign, ++ticks), null, Interval, Interval))
        {
            campaign.Run();
        }

        Print(campaign.Status, "finished");
        if (minimise)
        {
            var minimalCorpus = campaign.MinimizeCorpus();
            _corpus.Replace(minimalCorpus);
            Console.WriteLine($"{target.Name}: saved a corpus of {minimalCorpus.Count} inputs, {minimalCorpus.Sum(e => (long)e.Length)} bytes");
        }

        return campaign.Findings.Count == 0;
    }

    private void Watch(Campaign campaign, int ticks)
    {
        if (campaign.Current is var (input, since) && since > HangTimeout)
        {
            OnFinding(input, new Finding("hang", $"An input did not finish within {HangTimeout.TotalSeconds} s."));
            Environment.Exit(3);
        }

        if (ticks % SecondsBetweenLines == 0)
        {
            Print(campaign.Status, "running");
        }
    }

    private void OnFinding(byte[] input, Finding finding)
    {
        Console.WriteLine($"{target.Name}: FOUND {finding.Kind}, input saved as {_corpus.AddCrash(input)}: {Convert.ToHexStringLower(input)}");
        Console.WriteLine(finding.Detail);
    }

    private void Print(CampaignStatus status, string state) =>
        Console.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{target.Name}: {state} {status.Elapsed.TotalMinutes:F1} min, {status.Executions} executions "
                    + $"({status.Executions / status.Elapsed.TotalSeconds:F0}/s), corpus {status.Corpus}, edges {status.Edges}, findings {status.Findings}"
            )
        );
}
