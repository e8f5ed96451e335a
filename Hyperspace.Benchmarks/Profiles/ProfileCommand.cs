using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Profiles;

/// <summary>The <c>profile</c> command, which shows where peers spend their CPU time.</summary>
internal static class ProfileCommand
{
    public static Command Create(Option<bool> json)
    {
        var only = new Option<string[]>("--only")
        {
            Description = $"The workloads to sample: {string.Join(", ", ProfileScenario.LoadNames)}. Can be repeated (default: all).",
            AllowMultipleArgumentsPerToken = true,
        }.AcceptOnlyFromAmong([.. ProfileScenario.LoadNames]);
        var command = new Command("profile", "Profile the CPU time of peers under the workloads of speed, compare and payments. Requires Linux and perf.")
        {
            only,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                if (await Perf.CheckAvailabilityAsync(cancellationToken) is { } reason)
                {
                    await Console.Error.WriteLineAsync(reason);
                    return 2;
                }

                var profiles = await ProfileScenario.RunAsync(
                    parsed.GetValue(only) ?? [],
                    parsed.GetValue(json) ? _ => { } : Console.Error.WriteLine,
                    cancellationToken
                );
                Console.Out.WriteLine(
                    parsed.GetValue(json)
                        ? JsonSerializer.Serialize(new { profiles, machine = FigureReport.DescribeMachine() }, JsonSerializerOptions.Web)
                        : FormatTable(profiles)
                );
                return 0;
            }
        );
        return command;
    }

    private static string FormatTable(IReadOnlyList<Profile> profiles)
    {
        string Row(string name, Func<Profile, FormattableString> cell) =>
            $"| {name} | {string.Join(" | ", profiles.Select(profile => cell(profile).ToString(CultureInfo.InvariantCulture)))} |";
        return string.Join(
            '\n',
            [
                FigureReport.DescribeMachine() + "\n",
                Row("% of samples", profile => $"{profile.Load}"),
                "|---|" + string.Concat(profiles.Select(_ => "--:|")),
                .. Profile.Categories.Select(part => Row(part, profile => $"{profile.Percent[part]:0}")),
                Row("most expensive Hyperspace method", profile => $"{profile.Costliest.Percent:0.0}"),
                Row("samples", profile => $"{profile.Samples:N0}"),
                "",
                .. profiles.Select(profile => $"{profile.Load}: {profile.Costliest.Method}"),
            ]
        );
    }
}
