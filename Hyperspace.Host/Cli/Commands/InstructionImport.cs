using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Playbooks;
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
    private const int PageSize = 1000;

    /// <summary>The reason for each file that could not be read.</summary>
    public IReadOnlyList<string> Failures { get; init; } = [];

    /// <summary>Plans the import of a path, or else of the current project and the clients' memories. A null audience is the project's circle.</summary>
    public static async Task<List<InstructionImport>> PlanAsync(string data, ImportLog log, string? path, string? audience, CancellationToken cancellationToken)
    {
        var current = GitRepository.Find(Terminal.Folder);
        var files = FindPaths(path, current).Where(File.Exists).Select(file => InstructionFile.At(file, current)).Distinct();
        var plans = new List<InstructionImport>();
        foreach (var project in files.GroupBy(file => file.Root))
        {
            using var client = ApiClient.ForDataDirectory(data).InProject(project.Key);
            var circle = (await client.CallAsync(new CircleGetDefault(project.Key), cancellationToken)).Audience;
            var isShared = circle is not (Private or "public") && (audience ?? circle) == circle;
            if (!isShared && audience != Private)
            {
                Print.Notices($"The instructions in {project.Key} stay private: only the project's circle can receive them. See 'hyperspace circle use'.");
            }

            var plan = await PlanAsync(client, log, circle, project, GetAudience, IsDeleted, cancellationToken);
            plans.Add(audience == Private ? plan.KeepShared() : plan);

            string GetAudience(InstructionFile file)
            {
                // A personal file is shared only if the user named it.
                var isShareable = !file.IsPersonal || File.Exists(path);
                return isShared && isShareable ? circle : Private;
            }
        }

        return plans;

        // Only an import that would have read a file notices its absence. Its passages may have moved to a file that was not read.
        bool IsDeleted(string root, string source) =>
            source.Split('#') is [var name, _] && current is not null
                ? InstructionFile.GetMemoryFolders(current).Any(folder => IsMissing(Path.Combine(folder, name), root, source))
                : IsMissing(Path.Combine(root, source), root, source);

        bool IsMissing(string file, string root, string source)
        {
            if (File.Exists(file) || new InstructionFile(file, root).Source != source)
            {
                return false;
            }

            if (path is null)
            {
                return root == current?.Root;
            }

            var imported = FilePaths.ResolveLinks(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)));
            return FilePaths.IsInside(imported, file);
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
                + $"Skipped {Skipped} diagrams, examples or sentences that do not fit in a lesson."
        );
    }

    /// <summary>Applies the changes, and returns the number of refused lessons. Importing again completes an interrupted import.</summary>
    public async Task<int> ApplyAsync(string data, ImportLog log, CancellationToken cancellationToken)
    {
        using var client = ApiClient.ForDataDirectory(data).InProject(Root);
        var refused = 0;
        await foreach (var (lesson, call) in client.CallEachAsync(Added, lesson => lesson, cancellationToken))
        {
            try
            {
                await call;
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
        }

        await foreach (var (_, call) in client.CallEachAsync(Removed, lesson => new LessonsDelete(lesson.Id), cancellationToken))
        {
            await call;
        }

        return refused;
    }

    private static IEnumerable<string> FindPaths(string? path, GitRepository? current)
    {
        if (path is null)
        {
            return
            [
                .. InstructionFile.FindIn(current?.Root ?? ".", isRecursive: current is not null),
                .. InstructionFile.UserFiles,
                .. current is null ? [] : InstructionFile.FindMemories(current),
            ];
        }

        if (Directory.Exists(path))
        {
            return InstructionFile.FindIn(path, isRecursive: true);
        }

        return InstructionFile.IsMarkdown(path)
            ? [path]
            : throw new CommandException($"'{path}' is not an instruction file or a folder. Pass a Markdown file such as AGENTS.md.", ErrorCodes.InvalidParams);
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
        List<string> failures = [];
        var (wanted, sources, skipped) = ReadLessons(files, tag, getAudience, failures);
        var known = await ListAllAsync(client, tag, cancellationToken);
        var self = (await client.CallAsync(new NodeInfo(), cancellationToken)).PeerId;
        var stored = known.ToLookup(lesson => GetKey(lesson.Text));
        var added = wanted.Values.Where(add => NeedsAdding(add, stored, log, circle)).ToList();
        var unwanted = known.FindAll(old => old.Author == self && !wanted.ContainsKey(GetKey(old.Text)));
        var removed = unwanted.FindAll(old => old.Source is { } source && (sources.Contains(source) || isDeleted(files.Key, source)));
        return new(files.Key, circle, added, removed, wanted.Count - added.Count, skipped) { Failures = failures };
    }

    private static (Dictionary<string, LessonsAdd> Wanted, HashSet<string> Sources, int Skipped) ReadLessons(
        IEnumerable<InstructionFile> files,
        string tag,
        Func<InstructionFile, string> getAudience,
        List<string> failures
    )
    {
        var wanted = new Dictionary<string, LessonsAdd>();
        var sources = new HashSet<string>();
        var skipped = 0;
        foreach (var file in files.OrderBy(file => file.IsPersonal))
        {
            try
            {
                var parsed = new MarkdownLessons(ReadInstructions(file), file.Location);
                var source = VisibleText.Sanitize(file.Source);
                var texts = parsed.Lessons.Select(text => Redactor.Apply(text, Audience.Private)).Where(PlaybookRules.IsValidText).ToList();
                foreach (var text in texts)
                {
                    var lesson = new LessonsAdd(text, tag, Audience: getAudience(file), Folder: Path.Combine(file.Root, file.Location), Source: source);
                    wanted.TryAdd(GetKey(text), lesson);
                }

                skipped += parsed.Skipped + parsed.Lessons.Count - texts.Count;
                sources.Add(source);
            }
            catch (Exception e) when (InstructionFile.IsUnreadable(e))
            {
                failures.Add(e is CommandException ? e.Message : $"Cannot read {file.FullName}: {e.Message}");
            }
        }

        return (wanted, sources, skipped);
    }

    private static string ReadInstructions(InstructionFile file)
    {
        var text = file.ReadText();
        return LessonList.IsExport(text) || AgentLessons.IsFormatted(text)
            ? throw new CommandException($"{file.FullName} is a playbook. Run 'hyperspace playbook import FILE --task-type TYPE'.")
            : text;
    }

    /// <summary>Returns a task type's lessons, in all stages.</summary>
    public static async Task<List<Lesson>> ListAllAsync(ApiClient client, string tag, CancellationToken cancellationToken)
    {
        var known = new List<Lesson>();
        while (await client.CallAsync(new LessonsList(tag, Limit: PageSize, Offset: known.Count), cancellationToken) is { Lessons.Count: > 0 } page)
        {
            known.AddRange(page.Lessons);
        }

        return known;
    }

    private static bool NeedsAdding(LessonsAdd lesson, ILookup<string, Lesson> stored, ImportLog log, string circle)
    {
        var key = GetKey(lesson.Text);
        if (stored.Contains(key))
        {
            // A stored lesson is added again only to share a private copy.
            return lesson.Audience != Private && stored[key].All(old => old.Audience == Private && old.ReplacedBy is null);
        }

        // An imported lesson that is gone was deleted by the user, unless the project has moved to another circle.
        var wasDeleted = log.Find(lesson.TaskType + key) is [var importedFor] && (importedFor == circle || importedFor == Private);
        return !wasDeleted;
    }

    private InstructionImport KeepShared()
    {
        var kept = Removed.Count(old => old.Audience != Private);
        if (kept > 0)
        {
            Print.Notices($"{kept} shared lessons are no longer in their files. To retract them, pass --share.");
        }

        return this with
        {
            Removed = [.. Removed.Where(old => old.Audience == Private)],
        };
    }

    private static string GetKey(string text) => PlaybookRules.ComputeBulletId("", "", text);
}
