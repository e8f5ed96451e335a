using System.CommandLine;
using System.Text;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Demo;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Cli.Playbooks;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using static Hyperspace.Host.Cli.Common.CommonOptions;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>The <c>hyperspace practice</c> command, which learns on a peer of its own, and measures the lessons on other cases.</summary>
internal sealed class PracticeCommand(CommandContext cli)
{
    private const int MaxDefaultTests = 200;
    private const int MaxTextBytes = 1 << 20;

    private static readonly Argument<FileInfo?> Cases = new("FILE")
    {
        Description = "CSV, XLSX or JSON Lines with tasks and their expected answers (default: the agent proposes tasks for --check).",
        Arity = ArgumentArity.ZeroOrOne,
    };
    private static readonly Option<string[]> Input = new("--input") { Description = "A column of the task (default: task, input or question)." };
    private static readonly Option<string[]> Expected = new("--expected")
    {
        Description = "A column of the right answer (default: expected, output or answer).",
    };
    private static readonly Option<Encoding?> TableEncoding = TableFile.CreateEncodingOption();
    private static readonly Option<string?> Sheet = TableFile.CreateSheetOption();
    private static readonly Option<string?> Type = new("--task-type") { Description = "The task type of the lessons (default: the file's name)." };
    private static readonly Option<FileInfo?> Prompt = new("--prompt") { Description = "A file with the agent's system prompt." };
    private static readonly Option<string?> Schema = new("--schema") { Description = "A file with the JSON Schema of an answer, which follows the prompt." };
    private static readonly Option<string?> Model = new("--model") { Description = "The URL of an OpenAI-compatible server, or a model of 'models list'." };
    private static readonly Option<string?> ModelName = new("--model-name") { Description = "The model's name (default: the server's only model)." };
    private static readonly Option<string?> KeyVariable = new("--model-key-env")
    {
        Description = "The variable with the model's key (default: HYPERSPACE_MODEL_KEY, unless your peer's settings give that to another server).",
    };
    private static readonly Option<string?> Agent = new("--agent") { Description = "A shell command that answers a prompt from stdin, instead of --model." };
    private static readonly Option<string?> Check = new("--check") { Description = "A shell command that exits with code 0 if the task is solved." };
    private static readonly Option<int?> Test = new("--test")
    {
        Description = "Test this number of last cases (default: half, up to 200, chosen by a hash of the task).",
    };
    private static readonly Option<bool> Apply = new("--apply") { Description = "Add the lessons to your peer's playbook, unless they fail the test." };
    private static readonly Option<bool> Score = new("--score") { Description = "Learn nothing, and test your running peer's playbook." };
    private static readonly Option<FileInfo?> Lessons = new("--lessons") { Description = "Learn nothing, and test the lessons in this Markdown list." };
    private static readonly Option<int> Min = CreateNumber("--min", "Exit with code 1 below this percentage of right answers, as after harm.", 0, 0, 100);
    private static readonly Option<string?> Out = new("--out") { Description = "The folder for the answers and the lessons (default: the current folder)." };
    private static readonly Option<int> AtOnce = CreateNumber("--at-once", "The maximum number of concurrent requests.", 4, 1, 256);
    private static readonly Option<string?> TimeLimit = new("--timeout") { Description = "The time limit of one request, such as 90s or 1h (default: 10m)." };
    private static readonly Option<int> Samples = CreateNumber("--samples", "The number of attempts at each case that teaches.", 1, 1, 16);
    private static readonly Option<FileInfo?> Export = new("--export")
    {
        Description = "Write rollouts with ADPO advantages to a JSON Lines file for a trainer. Hyperspace changes no model weights (default: no file).",
    };

    private string TaskType => TaskTypes.Normalize(cli.Get(Type) ?? Path.GetFileNameWithoutExtension(cli.Get(Cases)?.Name ?? Terminal.Folder));

    private bool Learns => !cli.Get(Score) && cli.Get(Lessons) is null;

    private TimeSpan Timeout { get; } = Durations.Parse(cli.Get(TimeLimit) ?? "10m", TimeSpan.FromDays(1));

    private string AnswersPath => Path.Combine(cli.Get(Out) ?? "", $"{TaskType}.answers.csv");

    private string LessonsPath => Path.Combine(cli.Get(Out) ?? "", $"{TaskType}.lessons.md");

    private string?[] Written => [Path.GetFullPath(AnswersPath), Path.GetFullPath(LessonsPath), cli.Get(Export)?.FullName];

    public static Command Create()
    {
        var command = new Command("practice", "Learn from your own cases, and measure whether the lessons help.") { Cases };
        List<Option> options =
        [
            Type,
            Prompt,
            Schema,
            Model,
            ModelName,
            KeyVariable,
            Agent,
            Check,
            Input,
            Expected,
            TableEncoding,
            Sheet,
            Test,
            Apply,
            Score,
            Lessons,
            Min,
            Out,
            AtOnce,
            TimeLimit,
            Samples,
            Export,
        ];
        options.ForEach(command.Add);
        return command.Runs(async cli =>
        {
            try
            {
                await new PracticeCommand(cli).RunAsync();
            }
            catch (OperationCanceledException) when (cli.Token.IsCancellationRequested)
            {
                throw CommandException.Canceled("To resume, repeat it.");
            }
        });
    }

    private async Task RunAsync()
    {
        if (Validate() is { } fault)
        {
            throw CommandException.Usage(fault);
        }

        if (cli.Get(Apply))
        {
            // Without a running peer, fail before any token is spent.
            using var peer = ApiClient.ForDataDirectory(cli.Data);
            await peer.CallAsync(new PlaybookList(), cli.Token);
        }

        var cases = ReadCases();
        var answers = cli.Get(Check) is null ? RecognizeAnswers(cases!) : AnswerKind.Labels;
        List<string> given = cli.Get(Lessons) is { } list ? [.. LessonList.Read(list.FullName).Lessons.Select(lesson => lesson.Text)] : [];
        using var model = cli.Get(Model) is { } url ? await SelectModelAsync(url) : null;
        var format = cli.Get(Schema) is { } schema ? AnswerSchema.Read(schema).Instruction : "";
        var solver = new PracticeSolver($"{ReadText(Prompt)}\n\n{format}".Trim(), model, CreateCommands());
        Directory.CreateDirectory(cli.Get(Out) ?? ".");

        object?[] agent = [solver.SystemPrompt, cli.Get(Model), model?.Name, cli.Get(Agent), cli.Get(Check), solver.Commands?.Folder];
        object?[] subject = [TaskType, cases, agent, given, Learns, cli.Get(Test), cli.Get(Samples)];
        using var session = new PracticeSession(cli.Data, subject, cli.Get(AtOnce), reusesFinished: cli.Get(Apply));
        PracticeReport report;
        await using (var own = cli.Get(Score) ? null : await StartPeerAsync(session.Folder))
        {
            await using var export = cli.Get(Export) is { } file ? file.CreateText() : TextWriter.Null;
            var api = own?.Api ?? cli.Api;
            await AddAsync(api, given);
            report = await MeasureAsync(new(api, session, solver, TaskType, answers, export, cli.Token), cases);
        }

        session.MarkFinished();
        await FinishAsync(report);
    }

    private string? Validate() =>
        cli switch
        {
            _ when (cli.Get(Model) is null) == (cli.Get(Agent) is null) => "Pass either --model URL or --agent COMMAND.",
            _ when cli.Get(Cases) is null && cli.Get(Check) is null => "Pass a file of cases, or a --check for tasks that the agent proposes.",
            _ when TaskType == TaskTypes.Default => "The task type 'general' takes no feedback. Pass another with --task-type.",
            _ when cli.Get(Score) && (cli.Get(Apply) || cli.Get(Lessons) is not null) => "--score tests the live playbook. Omit --apply and --lessons.",
            _ when cli.Get(Apply) && ApiClient.User != CallerKind.Person => ApiCaller.PersonRequired,
            _ when new[] { cli.Get(Cases), cli.Get(Prompt) }.FirstOrDefault(file => file is not null && Written.Contains(file.FullName)) is { } input =>
                $"The results would overwrite {input.Name}. Pass another --out or --export.",
            _ => null,
        };

    private Task<PracticeModel> SelectModelAsync(string address)
    {
        if (!address.Contains("://", StringComparison.Ordinal))
        {
            var (peer, token) = cli.Api.Address;
            return PracticeModel.SelectAsync(new(peer, "v1"), address, token, Timeout, cli.Token);
        }

        var url = ModelEndpointOption.ParseUrl(address) ?? throw CommandException.Usage("Invalid --model: expected a URL such as http://127.0.0.1:11434/v1.");
        var key = ModelKeys.Find(url, cli.Get(KeyVariable), new Settings(cli.Data).ReadModels());
        return PracticeModel.SelectAsync(url, cli.Get(ModelName), key, Timeout, cli.Token);
    }

    private string ReadText(Option<FileInfo?> option) => cli.Get(option) is { } file ? UserFile.ReadText($"{file}", MaxTextBytes).Trim() : "";

    private List<PracticeTask>? ReadCases()
    {
        if (cli.Get(Cases) is not { } path)
        {
            return null;
        }

        string[] inputs = [.. cli.Get(Input)!.Distinct()];
        string[] outputs = [.. cli.Get(Expected)!.Distinct()];
        var file = CaseFile.Read($"{path}", inputs, outputs, needsAnswers: cli.Get(Check) is null, cli.Get(TableEncoding), cli.Get(Sheet));
        var answers = file.Outputs is [] ? "" : $", and expected answers in '{string.Join("', '", file.Outputs)}'";
        Print.Notices(file.Notice, $"Read {file.Cases.Count} cases, with tasks in '{string.Join("', '", file.Inputs)}'{answers}.");
        return file.Cases;
    }

    private static AnswerKind RecognizeAnswers(List<PracticeTask> cases)
    {
        var kind = AnswerKinds.Recognize(cases);
        Print.Notices(
            cases.Exists(task => task.ListAccepted().Length > 1) ? "Any item of an expected list counts as right. To require all items, pass --check." : null,
            kind == AnswerKind.Prose ? "The expected answers are prose, so the model judges each answer that differs. That takes one more request each." : null
        );
        return kind;
    }

    private PracticeAgent? CreateCommands()
    {
        if (cli.Get(Agent) is null && cli.Get(Check) is null)
        {
            return null;
        }

        var folder = new HyperspaceClientOptions().Folder
            ?? throw CommandException.Usage("This folder contains all of your files. Run the command in a project.");
        string?[] hidden = [Path.TrimEndingDirectorySeparator(cli.Data), cli.Get(Cases)?.FullName, cli.Get(Lessons)?.FullName, .. Written];
        return new(cli.Get(Agent), cli.Get(Check), folder, hidden, Timeout);
    }

    // Nothing on this peer is live, so any caller may act as its reviewer.
    private async Task<DemoPeer> StartPeerAsync(string folder)
    {
        ApiClient.UseProject(circle: null, CallerKind.Person);
        (string, string)[] settings = [("network", "off"), ("embedder", "none"), ("holdout", "0"), ("reflection-tokens", $"{int.MaxValue}")];
        var peer = await DemoPeer.StartAsync(folder, "peer", bootstrap: "", cli.Token, settings);
        ApiClient.UseProject(cli.Get(CommonOptions.Circle));
        return peer;
    }

    private async Task<PracticeReport> MeasureAsync(PracticeLoop loop, List<PracticeTask>? cases)
    {
        var (training, tests) = Split(cases ?? await loop.ProposeCasesAsync());
        if (!Learns && await loop.ListLessonsAsync() is [])
        {
            throw new CommandException($"The playbook '{TaskType}' has no active lesson. Check --task-type, or that --lessons is a Markdown list.");
        }

        Print.Notices(loop.DescribePlan(training.Count, tests.Count, cli.Get(Samples)));
        await loop.CheckFirstCasesAsync(training);
        await loop.LearnAsync(training, tests, cli.Get(Samples));
        var lessons = await loop.ListLessonsAsync();
        if (Learns)
        {
            await File.WriteAllLinesAsync(LessonsPath, lessons.Select(LessonList.FormatItem), cli.Token);
        }

        var tested = await loop.TestAsync(tests);
        TestedCase.WriteCsv(AnswersPath, tested);
        var report = PracticeReport.Count(lessons, training.Count, tested);
        return report.Tested > 0
            ? report
            : throw new CommandException(
                "No test case was judged. The model must accept the prompts, a --check must exit with code 0 or 1, and a judge must reply YES or NO."
            );
    }

    private (List<PracticeTask> Training, List<PracticeTask> Tests) Split(List<PracticeTask> cases)
    {
        // In a file that is sorted by label, the first cases would teach none of the tested labels.
        cases = cli.Get(Test) is null ? [.. cases.OrderBy(task => PracticeSession.Hash(task.Text), StringComparer.Ordinal)] : cases;
        var count = cli.Get(Test) ?? Math.Clamp(cases.Count / 2, 1, MaxDefaultTests);
        var tests = cases.TakeLast(count).ToList();
        var hidden = tests.Select(task => task.Text).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var training = cases.FindAll(task => Learns && !hidden.Contains(task.Text));
        if (tests is [] || (Learns && training is []))
        {
            throw CommandException.Usage($"Cannot test {count} of {cases.Count} cases and learn from different ones. Add cases, or change --test.");
        }

        var repeated = cases.Count - tests.Count - training.Count;
        Print.Notices(Learns && repeated > 0 ? $"Cases that are left out, because the test has the same task: {repeated}." : null);
        return (training, tests);
    }

    private async Task FinishAsync(PracticeReport report)
    {
        var isTooLow = report.Percent < cli.Get(Min);
        cli.ExitCode = isTooLow || report.High < 0 ? 1 : 0;
        var files = $"Each case's two answers are in {AnswersPath}{(Learns ? $", and the lessons in {LessonsPath}" : "")}.";
        await cli.ReportAsync(report, report.Describe(), isTooLow ? $"The score is below --min {cli.Get(Min)}." : null, files);
        if (cli.Get(Score) || cli.ExitCode != 0 || report.Lessons.Count == 0)
        {
            Print.Notices("No playbook was changed.");
        }
        else if (cli.Get(Apply))
        {
            await AddAsync(cli.Api, report.Lessons);
            Print.Notices($"Added the lessons to your playbook. To see it, run 'hyperspace playbook show {TaskType}'.");
        }
        else
        {
            Print.Notices(
                "No playbook was changed. To give the lessons to your running peer and its circle, repeat the command with --apply, which reuses these results."
            );
        }
    }

    private async Task AddAsync(ApiClient api, IEnumerable<string> lessons)
    {
        foreach (var lesson in lessons)
        {
            await api.CallAsync(new LessonsAdd(lesson, TaskType, Convention: true), cli.Token);
        }
    }
}
