using System.Diagnostics;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>The result of one run of the agent.</summary>
/// <param name="Answer">The agent's stdout.</param>
/// <param name="Passed">The check's verdict, or null if the run was not judged.</param>
/// <param name="Feedback">The end of the check's output.</param>
internal sealed record AgentResult(string Answer, bool? Passed, string Feedback)
{
    /// <summary>Whether the model was asked for the verdict.</summary>
    public bool IsModelJudged { get; init; }
}

/// <summary>Runs the user's agent, and then the check, in a disposable copy of a folder.</summary>
/// <param name="Agent">The agent's shell command, or null if the prompt is a model's answer for the check.</param>
/// <param name="Check">The check's shell command, or null.</param>
/// <param name="Folder">The folder to copy.</param>
/// <param name="Excluded">The absolute paths that are not copied.</param>
/// <param name="Timeout">The time limit for both commands together.</param>
internal sealed record PracticeAgent(string? Agent, string? Check, string Folder, IReadOnlyList<string?> Excluded, TimeSpan Timeout)
{
    private const long MaxCopyBytes = 2L << 30;
    private const int MaxAnswerLength = 32_768;
    private const int MaxFeedbackLength = 2_000;
    private const int MaxErrorLength = 400;

    // The exit code with which 'git bisect run' skips a commit.
    private const int CannotJudge = 125;

    // The shells' codes for "not executable", "not found" (sh and cmd.exe) and Ctrl-C.
    private static readonly int[] ShellFailures = [126, 127, 9009, 130];

    // The folder that is copied.
    private string Root => field ??= ChooseRoot();

    /// <summary>Runs the agent with a prompt. If a task is given, the check judges the result.</summary>
    /// <exception cref="CommandException">A command failed in a way that says nothing about the task, or the folder is too large.</exception>
    public async Task<AgentResult> RunAsync(string prompt, PracticeTask? task, CancellationToken cancellationToken)
    {
        var copy = Directory.CreateTempSubdirectory(RequestScope.PracticeFolderPrefix).FullName;
        try
        {
            await Task.Run(() => Copy(new DirectoryInfo(Root), copy, 0, cancellationToken), cancellationToken);
            using var timeout = new CancellationTokenSource(Timeout, RealTime.Clock);
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            var agent = Agent is null
                ? new ProgramResult(0, Encoding.UTF8.GetBytes(prompt))
                : await ChildProgram.RunAsync(CreateShell(Agent, copy), Redirect(prompt, copy), stop.Token);
            ProgramResult? check = null;
            if (agent.ExitCode == 0 && task is not null && Check is not null)
            {
                var input = StrictJson.ParseNode(task.Json)!;
                input["response"] = agent.Text;
                var command = OperatingSystem.IsWindows() ? $"({Check}) 2>&1" : $"exec 2>&1\n{Check}";
                check = await ChildProgram.RunAsync(CreateShell(command, copy), input.ToJsonString(), stop.Token);
            }

            cancellationToken.ThrowIfCancellationRequested();
            var feedback = string.Concat((check?.Text ?? "").EnumerateRunes().TakeLast(MaxFeedbackLength));
            if (timeout.IsCancellationRequested)
            {
                return new AgentResult("", Passed: false, $"The run exceeded its time limit of {Timeout.TotalSeconds} seconds.");
            }

            if (agent.ExitCode != 0)
            {
                throw new CommandException($"The --agent command exited with code {agent.ExitCode}. {Truncation.ToLength(agent.Text, MaxErrorLength)}");
            }

            if (check is not null && ShellFailures.Contains(check.ExitCode))
            {
                throw new CommandException($"The --check command could not run. {feedback}");
            }

            bool? passed = check is null or { ExitCode: CannotJudge } ? null : check.ExitCode == 0;
            return new AgentResult(Truncation.ToLength(agent.Text, MaxAnswerLength), passed, feedback);
        }
        finally
        {
            DeleteCopy(copy);
        }
    }

    private static void DeleteCopy(string copy)
    {
        try
        {
            Directory.Delete(copy, recursive: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Print.Notices($"Cannot delete the working copy {copy}: {e.Message}");
        }
    }

    private string ChooseRoot()
    {
        var root = GitRepository.Find(Folder)?.Root;
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify);
        if (root is null || !FilePaths.IsInside(root, Folder) || FilePaths.IsInside(root, home))
        {
            return Folder;
        }

        // Through a link to another package of the repository, the agent would edit the original.
        var targets = GetLinkTargets(new DirectoryInfo(Folder));
        var linksToOtherPackage = targets.Any(target => FilePaths.IsInside(root, target) && !FilePaths.IsInside(Folder, target));
        return linksToOtherPackage ? root : Folder;
    }

    private static IEnumerable<string> GetLinkTargets(FileSystemInfo entry) =>
        entry.ResolveLinkTarget(returnFinalTarget: false) is { } target
            ? [target.FullName]
            : (entry as DirectoryInfo)?.EnumerateFileSystemInfos().SelectMany(GetLinkTargets) ?? [];

    // A stack trace in a task, or a variable such as VIRTUAL_ENV, would lead the agent to the original.
    private string Redirect(string text, string copy) => Regex.Replace(text, $@"(?<![\w.-]){Regex.Escape(Root)}(?!\.?[\w-])", _ => copy);

    private ProcessStartInfo CreateShell(string command, string copy)
    {
        var start = OperatingSystem.IsWindows() ? new ProcessStartInfo("cmd.exe", $"/d /s /c \"{command}\"") : new("/bin/sh", ["-c", command]);
        start.WorkingDirectory = Path.GetFullPath(Path.GetRelativePath(Root, Folder), copy);
        foreach (var (name, value) in start.Environment.Where(variable => !Excluded.Contains(variable.Value?.TrimEnd('/', '\\'))).ToList())
        {
            start.Environment[name] = Redirect(value ?? "", copy);
        }

        // The temporary folder can be inside the repository.
        start.Environment["GIT_CEILING_DIRECTORIES"] = Path.GetDirectoryName(copy);
        start.Environment["HYPERSPACE_HOOKS"] = "off";
        return start;
    }

    /// <summary>Copies a folder's contents, and returns the total number of bytes copied so far.</summary>
    private long Copy(DirectoryInfo source, string copy, long bytes, CancellationToken cancellationToken)
    {
        // With .git, the agent could push, or read the expected results from the history.
        var entries = source.EnumerateFileSystemInfos().Where(entry => entry.Name != ".git" && !Excluded.Contains(entry.FullName));
        foreach (var entry in entries.Where(entry => !entry.Name.StartsWith(RequestScope.PracticeFolderPrefix, StringComparison.Ordinal)))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var target = Map(entry.FullName);
            if (entry.LinkTarget is { } link)
            {
                var linked = Map(Path.GetFullPath(link, source.FullName));
                if (entry is DirectoryInfo)
                {
                    Directory.CreateSymbolicLink(target, linked);
                }
                else
                {
                    File.CreateSymbolicLink(target, linked);
                }
            }
            else if (entry is DirectoryInfo folder)
            {
                Directory.CreateDirectory(target);
                bytes = Copy(folder, copy, bytes, cancellationToken);
            }
            else if (entry is FileInfo { Length: > 0 } file)
            {
                bytes += file.Length;
                if (bytes > MaxCopyBytes)
                {
                    throw new CommandException($"{Root} exceeds 2 GiB. Practice in a smaller folder.");
                }

                file.CopyTo(target);
            }
            else
            {
                // Sockets and pipes have no length either, and reading one could block.
                File.WriteAllBytes(target, []);
            }
        }

        return bytes;

        string Map(string path) => FilePaths.IsInside(Root, path) ? Path.Combine(copy, Path.GetRelativePath(Root, path)) : path;
    }
}
