using System.CommandLine;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Compare;

/// <summary>The <c>compare --baseline FOLDER</c> command, which measures this build and an older build alternately in one run.</summary>
internal static class CompareCommand
{
    public static Command Create(Option<bool> json, Option<int> seconds)
    {
        var baseline = new Option<DirectoryInfo>("--baseline")
        {
            Description = "The baseline build: a checkout built with -c Release, or a folder that contains its hyperspace.dll.",
            Required = true,
        };
        var build = new Option<DirectoryInfo?>("--build")
        {
            Description = "The build to compare with the baseline, in the same form, such as the folder created by build.fsx -- pack (default: this build).",
        };
        var rounds = new Option<int>("--rounds")
        {
            Description = "The number of times to measure each build. The builds alternate, and the medians are reported.",
            DefaultValueFactory = _ => 3,
        };
        rounds.Validators.Add(result =>
        {
            if (result.GetValueOrDefault<int>() is < 1 or > 100)
            {
                result.AddError("--rounds must be from 1 to 100.");
            }
        });
        var only = new Option<string[]>("--only")
        {
            Description = $"The parts to measure: {string.Join(", ", LoopScenario.PartNames)}. Can be repeated (default: all).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong([.. LoopScenario.PartNames]);
        var command = new Command("compare", "Run the loop benchmark alternately on this build and a baseline build, and show the ratio of the results.")
        {
            baseline,
            build,
            rounds,
            only,
            seconds,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                var folders = new[] { parsed.GetValue(baseline), parsed.GetValue(build) };
                var programs = folders.Select(folder => folder is null ? null : BuildLocator.FindProgram(folder)).ToList();
                if (folders.Where((folder, i) => folder is not null && programs[i] is null).FirstOrDefault() is { } empty)
                {
                    await Console.Error.WriteLineAsync(
                        $"No hyperspace.dll was found in {empty.FullName}. If this is a checkout, build it first: dotnet build -c Release Hyperspace.Host"
                    );
                    return 2;
                }

                var duration = TimeSpan.FromSeconds(parsed.GetValue(seconds));
                var report = await CompareScenario.RunAsync(
                    programs[0]!,
                    programs[1],
                    parsed.GetValue(only) ?? [],
                    parsed.GetValue(rounds),
                    duration,
                    parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine,
                    cancellationToken
                );
                Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                return 0;
            }
        );
        return command;
    }
}
