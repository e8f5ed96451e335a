using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.CommandLine;

/// <summary>
/// Runs the commands of terminal.txt in a pseudo-terminal of 80 columns, and compares their output with that file. In a command, <c>ID</c> stands for the first
/// ID in the previous output. To accept a change, run the test with <c>UPDATE_SNAPSHOTS=1</c> and read the diff.
/// </summary>
[Nightly]
public sealed class TerminalSnapshotTests(SampleTeam team) : IClassFixture<SampleTeam>
{
    private const int Width = 80;
    private const string Prompt = "$ hyperspace ";

    // Marks output that depends on the machine or on background traffic. Only its width is checked.
    private const string Varies = "# varies";

    // Marks a listing that is sorted by random IDs.
    private const string AnyOrder = "# any order";

    [ThoroughFact]
    public async Task Commands_fit_80_columns_and_match_their_snapshots()
    {
        Skip.IfNot(OperatingSystem.IsLinux() && File.Exists("/usr/bin/script"), "The test needs script from util-linux.");
        var expected = (await File.ReadAllTextAsync(GetPath())).Split(Prompt, StringSplitOptions.RemoveEmptyEntries);
        List<string> actual = [];
        var output = "";
        foreach (var command in expected.Select(snapshot => snapshot.Split('\n')[0]))
        {
            if (command == "lessons pending")
            {
                await team.RequestReviewAsync();
            }

            var id = Regex.Match(output, @"\b(0x)?[0-9a-f]{8,11}\b|^[0-9a-f]{64}\b").Value;
            output = await RunAsync(command.Replace("SESSION", team.SessionId, StringComparison.Ordinal).Replace(" ID", $" {id}", StringComparison.Ordinal));
            actual.Add($"{command}\n{MaskRandomValues(output).TrimEnd()}\n\n");
        }

        if (Environment.GetEnvironmentVariable("UPDATE_SNAPSHOTS") == "1")
        {
            await File.WriteAllTextAsync(GetPath(), Prompt + string.Join(Prompt, actual));
            expected = [.. actual];
        }

        Assert.All(actual.SelectMany(snapshot => snapshot.Split('\n')), line => Assert.True(Fits(line), line));
        Assert.All(expected.Zip(actual), pair => Assert.True(MaskMeasurements(pair.First) == MaskMeasurements(pair.Second), pair.Second));
    }

    private async Task<string> RunAsync(string command)
    {
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = Environment.GetEnvironmentVariable("PATH")!,
            ["HOME"] = Path.Combine(team.Ada.DataDirectory, "home"),
            ["LANG"] = "C.UTF-8",
            ["TERM"] = "dumb",
            ["HYPERSPACE_DATA"] = team.Ada.DataDirectory,
            ["COMMAND"] = $"stty cols {Width} rows 24; dotnet '{typeof(PeerProcess).Assembly.Location}' {command}",
        };
        var result = await Shell.RunAsync("script --quiet --return --command \"$COMMAND\" /dev/null </dev/null", environment);

        // A progress message erases its own line.
        var screen = Regex.Replace(result.Output.Replace("\r\n", "\n", StringComparison.Ordinal), @".*\r\e\[K", "");
        return result.ExitCode == 0 ? screen : $"{screen}[exit code {result.ExitCode}]";
    }

    // An address, a path or a command stays whole, so that it can be copied.
    private static bool Fits(string line) => TextLayout.Measure(line) <= Width || Regex.IsMatch(line, @"^ *(\S+|'?hyperspace .*)$");

    // The replacements have the same length, so that the snapshots show the real layout.
    private static string MaskRandomValues(string text)
    {
        text = Regex.Replace(text, @"(?<=12D3KooW)\w+|(?<=0x)\w{40,}|[0-9a-f]{8,}|(?<=127\.0\.0\.1:)\d+", match => new string('x', match.Length));
        return Regex.Replace(text, @"\d{4}-\d\d-\d\d", "YYYY-MM-DD");
    }

    // A measured duration changes the width of its column.
    private static string MaskMeasurements(string snapshot)
    {
        if (snapshot.Contains(Varies, StringComparison.Ordinal))
        {
            return Regex.Match(snapshot, @"\[exit code \d+\]").Value;
        }

        if (snapshot.Contains(AnyOrder, StringComparison.Ordinal))
        {
            return string.Join('\n', snapshot.Split('\n').Order(StringComparer.Ordinal));
        }

        var masked = Regex.Replace(snapshot, @"\b[\d.]+ ?m?s\b", "DURATION");
        return masked == snapshot ? snapshot : Regex.Replace(masked, " +", " ");
    }

    private static string GetPath([CallerFilePath] string source = "") => Path.Combine(Path.GetDirectoryName(source)!, "terminal.txt");
}
