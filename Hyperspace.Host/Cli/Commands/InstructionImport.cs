using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Transcripts;
using Hyperspace.Host.CodingAgents.Instructions;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The changes that make a project's imported lessons match its instruction files.</summary>
/// <param name="Root">The project's folder.</param>
/// <param name="Circle">The name of the project's audience.</param>
/// <param name="Added">The lessons to add or to share.</param>
/// <param name="Removed">This peer's lessons that are no longer in their files.</param>
/// <param name="Unchanged">The number of lessons that need no change.</param>
/// <param name="Skipped">The number of passages that do not fit in a lesson.</param>
internal sealed record InstructionImport(string Root, string Circle, IReadOnlyList<LessonsAdd> Added, IReadOnlyList<Lesson> Removed, int Unchanged, int Skipped)
{
    private const string Private = "private";

    /// <summary>Plans the import of a path, or else of the current project and the clients' memories. A null audience is the project's circle.</summary>
    public static async Task<List<InstructionImport>> PlanAsync(string data, ImportLog log, string? path, string? audience, CancellationToken cancellationToken)
    {
        var current = GitRepository.Find(Terminal.Folder);
        var paths = path switch
        {
            null =>
            [
                .. InstructionFile.FindIn(current?.Root ?? ".", current is not null),
                .. InstructionFile.UserFiles,
                .. current is null ? [] : InstructionFile.FindMemories(current),
            ],
            _ when Directory.Exists(path) => InstructionFile.FindIn(path, isRecursive: true),
            _ when InstructionFile.IsMarkdown(path) => [path],
            _ => [],
        };
        var plans = new List<InstructionImport>();
        foreach (var project in paths.Where(File.Exists).Select(file => InstructionFile.At(file, current)).Distinct().GroupBy(file => file.Root))
        {
            using var client = ApiClient.ForDataDirectory(data).InProject(project.Key);
            var circle = (await client.CallAsync(new CircleGetDefault(project.Key), cancellationToken)).Audience;
            var isShared = circle is not (Private or "public") && (audience ?? circle) == circle;
            if (!isShared && audience != Private)
            {
                Print.Notices($"The instructions in {project.Key} stay private: only the project's circle can receive them. See 'hyperspace circle use'.");
            }

            plans.Add(
                await PlanAsync(
                    client,
                    log,
                    circle,
                    project,
                    file => isShared && (!file.IsPersonal || File.Exists(path)) ? circle : Private,
                    IsDeleted,
                    cancellationToken
                )
            );
        }

        return plans;

        // Only an import that would have read a file notices its absence. Its passages may have moved to a file that was not read.
        bool IsDeleted(string root, string source) =>
            source.Split('#') is [var name, _] && current is not null
                ? InstructionFile.GetMemoryFolders(current).Any(folder => IsMissing(Path.Combine(folder, name), root, source))
                : IsMissing(Path.Combine(root, source), root, source);

        bool IsMissing(string file, string root, string source)
        {
            return !File.Exists(file)
                && new InstructionFile(file, root).Source == source
                && (
                    path is null
                        ? root == current?.Root
                        : FilePaths.IsInside(FilePaths.ResolveLinks(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path))), file)
                );
        }
    }

    /// <summary>Prints every change in full.</summary>
    public void PrintPreview()
    {
        foreach (var file in Added.GroupBy(lesson => $"{lesson.Source}, for {LessonFormatter.DescribeAudience(lesson.Audience)}:"))
        {
            Print.Lines(string.Join("\n  + ", file.Select(lesson => lesson.Text).Prepend(file.Key)));
        }

        Terminal.Out.Write(string.Concat(Removed.Select(lesson => $"  - ({lesson.Source}, {lesson.Audience}) {lesson.Text}\n")));
        Print.Lines(
            $"Lessons in {Print.EscapeLine(Root)}: {Added.Count} to add, {Removed.Count} to remove, {Unchanged} unchanged or deleted by you. "
                + $"Skipped {Skipped} diagrams and long examples."
        );
    }

    /// <summary>Applies the changes, and returns the number of refused lessons. Importing again completes an interrupted import.</summary>
    public async Task<int> ApplyAsync(string data, ImportLog log, CancellationToken cancellationToken)
    {
        using var client = ApiClient.ForDataDirectory(data).InProject(Root);
        var refused = 0;
        foreach (var lesson in Added)
        {
            try
            {
                await client.CallAsync(lesson, cancellationToken);
                await log.SetAsync(lesson.TaskType + GetKey(lesson.Text), Circle);
            }
            catch (CommandException e) when (e.Code == ErrorCodes.OperationDenied)
            {
                // A passage that an admin took down must not block the rest of its file.
                Print.Notices($"Skipped '{Print.Shorten(lesson.Text)}'. {e.Message}");
                refused++;
            }
        }

        foreach (var lesson in Removed)
        {
            await log.SetAsync(lesson.TaskType + GetKey(lesson.Text));
            await client.CallAsync(new LessonsDelete(lesson.Id), cancellationToken);
        }

        return refused;
    }

    private static async Task<InstructionImport> PlanAsync(
        ApiClient client,
        ImportLog log,
        string circle,
        IGrouping<string, InstructionFile> files,
        Func<InstructionFile, string> getAudience,
        Func<string, string, bool> isDeleted,
        CancellationToken cancellationToken
    )
    {
        // The tag is part of a lesson's ID, so two projects can have the same rule.
        var tag = TaskTypes.Normalize($"instructions {GitRepository.Find(files.Key)?.Name}");
        var wanted = new Dictionary<string, LessonsAdd>();
        var sources = new HashSet<string>();
        var known = new List<Lesson>();
        var skipped = 0;
        foreach (var file in files.OrderBy(file => file.IsPersonal))
        {
            try
            {
                var parsed = new MarkdownLessons(file.ReadText(), file.Location);
                var source = PlaybookRules.Sanitize(file.Source);
                var texts = parsed.Lessons.Select(text => Redactor.Apply(text, Audience.Private)).Where(PlaybookRules.IsValidText).ToList();
                texts.ForEach(text =>
                    wanted.TryAdd(GetKey(text), new(text, tag, Audience: getAudience(file), Folder: Path.Combine(file.Root, file.Location), Source: source))
                );
                skipped += parsed.Skipped + parsed.Lessons.Count - texts.Count;
                sources.Add(source);
            }
            catch (Exception e) when (InstructionFile.IsUnreadable(e))
            {
                Print.Notices(Print.EscapeLine($"Skipped {file.FullName}: {e.Message}"));
            }
        }

        while (await client.CallAsync(new LessonsList(tag, Limit: 1000, Offset: known.Count), cancellationToken) is { Lessons.Count: > 0 } page)
        {
            known.AddRange(page.Lessons);
        }

        var self = (await client.CallAsync(new NodeInfo(), cancellationToken)).PeerId;
        var stored = known.ToLookup(lesson => GetKey(lesson.Text));
        var added = wanted
            .Values.Where(add => !stored[GetKey(add.Text)].Any(old => add.Audience == Private || old.Audience != Private || old.ReplacedBy is not null))
            .ToList();

        // An imported lesson that is gone was deleted by the user, unless the project has moved to another circle.
        added.RemoveAll(add => !stored.Contains(GetKey(add.Text)) && log.Find(tag + GetKey(add.Text)) is [var then] && (then == circle || then == Private));
        var removed = known.FindAll(old =>
            old is { Source: { } source }
            && old.Author == self
            && !wanted.ContainsKey(GetKey(old.Text))
            && (sources.Contains(source) || isDeleted(files.Key, source))
        );
        if (!log.IsSharing && removed.RemoveAll(old => old.Audience != Private) is > 0 and var kept)
        {
            Print.Notices($"{kept} shared lessons are no longer in their files. To retract them, pass --share.");
        }

        return new(files.Key, circle, added, removed, wanted.Count - added.Count, skipped);
    }

    private static string GetKey(string text) => PlaybookRules.ComputeBulletId("", "", text);
}
