using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>The <c>hyperspace batch</c> command. Each run reads the reviews in a table's results, learns from them, and answers the unfinished rows.</summary>
internal sealed class BatchCommand(CommandContext cli, BatchOptions options, BatchJournal journal, ApiClient api)
{
    private readonly ResultsFile _results = new(options.ResultsPath, options.Input, journal);
    private readonly TableSession _session = new(api, journal);
    private readonly BatchReport _report = new(Path.GetRelativePath(Terminal.Folder, options.ResultsPath), options.TaskType);

    public static Command Create()
    {
        var command = new Command("batch", "Answer each row of a table, and learn from your corrections. Repeat the command to continue.");
        BatchOptions.AddTo(command);
        return command.Runs(async cli =>
        {
            var options = new BatchOptions(cli);
            using var journal = new BatchJournal(options.ResultsPath);
            await StartPeerAsync(cli);
            using var api = ApiClient.ForDataDirectory(cli.Data, Timeout.InfiniteTimeSpan);
            await new BatchCommand(cli, options, journal, api).RunAsync();
        });
    }

    // A table needs no network, so the command must not make the choice that a first 'hyperspace start' explains.
    private static async Task StartPeerAsync(CommandContext cli)
    {
        if (await ApiClient.FindReadyPeerAsync(cli.Data, cli.Token) is not null)
        {
            return;
        }

        var settings = new Settings(cli.Data);
        var wouldJoin = !settings.IsSelected(PeerSettings.Network) && settings[PeerSettings.Network].Text != SettingTypes.Off;
        using (ProgressIndicator.Start("Starting the peer"))
        {
            await BackgroundPeer.StartAsync(cli.Data, wouldJoin ? new() { [PeerSettings.Network] = SettingTypes.Off } : [], isAutomatic: true, cli.Token);
        }

        await BackgroundPeer.EnsureRunningAsync(cli.Data, cli.Token);
        Print.Notices($"Started your peer{(wouldJoin ? ", which joins no network" : "")}. To stop it, run 'hyperspace stop'.");
    }

    private static string Quote(string word) => word.All(c => char.IsAsciiLetterOrDigit(c) || "_-./:".Contains(c)) ? word : $"'{word.Replace("'", "'\\''")}'";

    private async Task RunAsync()
    {
        var form = _results.Read();
        await _session.OpenAsync(options.Budget, Print.Shorten(Path.GetFileName(options.InputPath)), cli.Token);
        await using var connection = options.Model is { } model
            ? new ModelConnection(api, new(_session.Id, model, options.Prompt, options.Schema?.Json, options.AtOnce))
            : null;
        var served = connection is null ? null : await connection.Served.WaitAsync(cli.Token);
        var setup = SaveSetup(served, form);
        var rows = BatchRow.Match(options.Input, setup, journal);
        _results.MarkDeleted(form, rows);
        var workers = served is null ? "its workers" : $"the model {served.Name}";
        Print.Notices(options.Input.Notice, $"Task type: {options.TaskType}. Rows: {rows.Count}, for {workers}.", _results.DescribeNewerCopy());

        var runner = new RowRunner(api, journal, setup, options.CreateRequest(_session.Id, served?.ToolId), cli.Token);
        var answered = rows.Count(row => row.HasAnswer);
        List<BatchRow> redone = [];
        try
        {
            await runner.CollectAsync();
            var teacher = new TableTeacher(api, journal, options, _report, cli.Token);
            await LearnAsync(teacher, form, rows, served);
            redone = options.Redoes ? SelectRedone(rows, setup) : [];
            await AnswerAsync(runner, [.. rows.Take(options.Limit).Where(row => row is { HasAnswer: false, IsDeleted: false }), .. redone], connection);
            await teacher.DismissReplacedAsync(rows);
            _report.Reserved = await _session.CloseAsync(cli.Parsed.Tokens.Select(token => token.Value), cli.Token);
        }
        catch (OperationCanceledException) when (cli.Token.IsCancellationRequested)
        {
            runner.Stop("The command was canceled. Requests that were sent still finish, and a repeat collects their answers.");
            if (cli.IsInterrupted)
            {
                await runner.CancelWaitingAsync();
            }
        }
        catch (CommandException e)
        {
            runner.Stop(e.Message);
        }

        _report.Stopped = runner.StopReason is { } reason ? BatchReport.Explain(reason) : null;
        try
        {
            _results.Write(rows);
        }
        catch (CommandException)
        {
            // A repeat would not report these reviews and lessons again.
            Print.Notices(_report.DescribeLearning());
            throw;
        }

        Count(rows, redone, setup, answered);
        cli.ExitCode = _report.Answered == _report.Rows && _report.Stopped is null ? 0 : 1;
        await cli.ReportAsync(_report, [.. _report.DescribeLearning(), .. _report.DescribeRows(), .. DescribeNextStep(rows, served)]);
    }

    private AnswerSetup SaveSetup(ServedModel? served, ReviewForm? form)
    {
        var basis = BatchJournal.Hash(options.TaskType, served?.Name, options.Prompt, options.Schema?.Json);
        var setup = new AnswerSetup(BatchJournal.Hash(basis, options.Inputs), basis, options.Inputs, options.Schema?.Members ?? []);
        new ResultColumns(journal).Add(setup, options.Input, form?.File);
        journal.Save(setup);
        return setup;
    }

    private async Task LearnAsync(TableTeacher teacher, ReviewForm? form, List<BatchRow> rows, ServedModel? served)
    {
        if (journal.Attempts.Count == 0)
        {
            return;
        }

        // A URL need not list its models again for each request.
        var model = options.Model is { Url: not null } ? options.Model with { Name = served!.Name } : options.Model;
        await teacher.LearnAsync(model is null ? null : new LearningReadCorrections(options.TaskType, _session.Id, model, options.Prompt), form, rows);
    }

    /// <summary>Returns the unreviewed rows that have an answer. After an interrupted <c>--redo</c>, it returns only those that remain.</summary>
    private List<BatchRow> SelectRedone(List<BatchRow> rows, AnswerSetup setup)
    {
        var unreviewed = rows.Take(options.Limit).Where(row => row is { IsDeleted: false, Shown: { Answer: not null, Review: null } }).ToList();
        var remaining = unreviewed.FindAll(row =>
            row.Attempts[^1] is { State: not (AttemptState.Answered or AttemptState.Failed) } last && last.Setup == setup.Id
        );
        var older = unreviewed.FindAll(row => row.IsOlderThan(setup));
        return remaining.Count + older.Count > 0 ? [.. unreviewed.Intersect(remaining.Concat(older))] : unreviewed;
    }

    private async Task AnswerAsync(RowRunner runner, List<BatchRow> rows, ModelConnection? connection)
    {
        var progress = new BatchProgress(api, rows.Count, journal.Attempts.Sum(attempt => attempt.Cost));
        connection?.OnTrouble = trouble =>
        {
            progress.Trouble = $"waiting: {BatchReport.Explain(trouble.Error)}";
            if (!trouble.Waits)
            {
                runner.Stop(trouble.Error);
            }
        };
        var work = rows.ConvertAll(row => (row, runner.Plan(row)));
        journal.Sync();
        await progress.ShowAsync(runner.RunAsync(work, options.AtOnce, progress.Add), runner);
    }

    private void Count(List<BatchRow> rows, List<BatchRow> redone, AnswerSetup setup, int answeredBefore)
    {
        var listed = rows.FindAll(row => row.Attempts.Count > 0 && !row.IsDeleted);
        var wanted = rows.Where((row, index) => !row.IsDeleted && (index < options.Limit || row.HasAnswer)).ToList();
        var answeredAgain = redone.FindAll(row => row.Attempts[^1].State == AttemptState.Answered);
        _report.SessionId = _session.Id;
        _report.Rows = wanted.Count;
        _report.Answered = wanted.Count(row => row.HasAnswer);
        _report.New = Math.Max(0, rows.Count(row => row.HasAnswer) - answeredBefore) + answeredAgain.Count;
        _report.Older = listed.Count(row => row.Shown is { Answer: not null, Review: null } && row.IsOlderThan(setup));
        _report.Changed = options.Redoes ? answeredAgain.Count(HasChanged) : null;
        _report.Deleted = rows.Count(row => row.IsDeleted);
        var failed = wanted.Where(row => !row.HasAnswer).Concat(redone).Select(row => row.Attempts.LastOrDefault()?.Error);
        _report.AddFailures(failed.OfType<string>().Where(error => error != _report.Stopped));
        _report.Budget = journal.Table.Budget;
        _report.Cost = listed.Sum(row => row.Cost);
        _report.UnlistedCost = journal.Attempts.Sum(attempt => attempt.Cost) - _report.Cost;
        _report.ReflectionCost = journal.Table.EarlierReflection + journal.Table.Reflection;

        static bool HasChanged(BatchRow row) =>
            row.Attempts.FindAll(attempt => attempt.Answer is not null) is [.., var before, var after]
            && !JsonNode.DeepEquals(StrictJson.ParseNode(before.Answer!), StrictJson.ParseNode(after.Answer!));
    }

    private IEnumerable<string> DescribeNextStep(List<BatchRow> rows, ServedModel? served)
    {
        var reviewed = rows.Count(row => row.Shown is { Review: not null, Obstacle: null });
        if (cli.ExitCode != 0)
        {
            yield return "Repeating the command does only the unfinished rows.";
        }
        else if (reviewed == 0)
        {
            yield return "To teach, correct answers in that file, write ok or a remark in its review column, and repeat the command.";
        }

        if (reviewed > 1 && _report.Corrected + _report.Imported > 0)
        {
            var type = options.TaskType;
            var prompt = options.PromptPath is { } path ? Quote(Path.GetRelativePath(Terminal.Folder, path)) : "FILE";
            var schema = options.SchemaPath is { } file ? $" --schema {Quote(file)}" : "";
            var model = served switch
            {
                null => "MODEL",
                { Url: null } => Quote(served.Name),
                _ => $"{Quote(served.Url)} --model-name {Quote(served.Name)}{options.KeyOption}",
            };
            yield return "To measure the gain, this learns from half of the reviewed rows and tests the other half, outside the table's budget:";
            yield return $"  hyperspace runs export {type} > {type}.reviewed.jsonl";
            yield return $"  hyperspace practice {type}.reviewed.jsonl " + Print.EscapeLine($"--prompt {prompt}{schema} --model {model}");
        }
    }
}
