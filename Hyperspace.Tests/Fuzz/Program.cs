using System.CommandLine;
using Hyperspace.Fuzz;
using Hyperspace.Fuzz.Engine;

// Fuzzes the decoders of Hyperspace.Libp2p. The loop runs in this process, so that it also detects excessive allocations.
// A target must be a pure function of its input. A failing input is minimized and saved in Corpus/TARGET, where the tests replay it.
var target = new Argument<string?>("target") { Description = "The decoder to fuzz. If omitted, all targets are listed.", Arity = ArgumentArity.ZeroOrOne };
var all = new Option<bool>("--all") { Description = "Fuzz all targets in sequence." };
var minutes = new Option<double>("--minutes") { Description = "The time to fuzz each target, in minutes.", DefaultValueFactory = _ => 10 };
var seed = new Option<int?>("--seed") { Description = "The random seed (default: a new seed for each run)." };
var minimise = new Option<bool>("--minimise")
{
    Description = "After fuzzing, replace the corpus in the source tree with the fewest inputs that cover all edges.",
};
var root = new RootCommand("Run coverage-guided fuzzing on the libp2p decoders.") { target, all, minutes, seed, minimise };
root.SetAction(parsed =>
{
    var chosen = parsed.GetValue(all) ? Targets.All : [.. Targets.All.Where(t => t.Name == parsed.GetValue(target))];
    if (chosen.Count == 0)
    {
        Console.Error.WriteLine($"Specify --all or one of these targets: {string.Join(", ", Targets.All.Select(t => t.Name))}.");
        return 2;
    }

    var failed = false;
    foreach (var one in chosen)
    {
        var report = new ConsoleCampaign(
            one,
            new CampaignOptions(TimeSpan.FromMinutes(parsed.GetValue(minutes)), parsed.GetValue(seed) ?? Random.Shared.Next())
        );
        failed |= !report.Run(parsed.GetValue(minimise));
    }

    return failed ? 1 : 0;
});

// Everything runs in a second copy of this program that is bound to the instrumented library.
return InstrumentedLibrary.IsCurrent ? root.Parse(args).Invoke() : (int)new InstrumentedLibrary().Program.EntryPoint!.Invoke(null, [args])!;
