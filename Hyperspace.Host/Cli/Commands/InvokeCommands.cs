using System.CommandLine;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The commands that find tools, make paid calls and manage the sessions that pay for them.</summary>
internal static class InvokeCommands
{
    private const int MaxStrangerDescriptionLength = 200;
    private const string DefaultBudget = "0.1";
    private const string NothingPaid = "Nothing was paid.";
    private const int RefundTimeoutMs = 5000;
    private const string LastSteps = "-20";
    private const string FromHelp = "The index of the first call to show. A negative value counts from the end.";

    private static readonly TimeSpan MaxTimeout = TimeSpan.FromMinutes(10);

    public static Command Discover() =>
        new ApiCommand<ToolDiscover>("discover", "Find tools on this peer, in your circles and on the network. The query never leaves this peer.")
            .Argument(r => r.Query)
            .Option(r => r.Capabilities, "--capability")
            .With(r => r.Limit, r => r.MinScore, r => r.MinReputation, r => r.MaxPrice)
            .Runs(DiscoverAsync);

    public static Command Invoke()
    {
        var budget = new Option<string>("--budget") { Description = "The budget of the temporary session, in USDC.", DefaultValueFactory = _ => DefaultBudget };
        var folder = ResultFiles.CreateOutOption();
        return new ApiCommand<ToolInvoke>("invoke", "Call a tool and pay its price, if any.") { budget, folder }
            .Argument(r => r.ToolId, help: "The name of your own or a member's tool, MEMBER/NAME, or the ID that 'hyperspace discover' shows.")
            .Argument(r => r.Params, "JSON", "The tool's parameters, as a JSON object (default: {}).", Values.Object)
            .Option(r => r.SessionId, help: "The session that pays for the call (default: a temporary session with --budget).")
            .Option(r => r.MaxPrice, help: "The maximum price (default: the price that you last paid for the tool or saw in 'hyperspace discover').")
            .With(r => r.IdempotencyKey)
            .Option(r => r.TimeoutMs, "--timeout", "The deadline for the call, such as 500ms or 90s (default: 10m).", Values.Milliseconds(MaxTimeout))
            .Runs((cli, r) => InvokeInSessionAsync(cli, r, cli.Get(budget), cli.Get(folder)));
    }

    public static Command Fetch()
    {
        var folder = ResultFiles.CreateOutOption();
        var file = new Option<string?>("--file") { Description = "A file to send as the request body, by default with POST.", HelpName = "PATH" };
        return new ApiCommand<MicropaymentsFetch>("fetch", "Fetch a URL and pay if the server requires payment. Supports MPP and x402.") { file, folder }
            .Option(r => r.Headers, help: "A request header, such as 'Accept: text/plain'.")
            .Option(r => r.Body, help: "The request body.")
            .Option(r => r.MaxPrice, initial: DefaultBudget)
            .Option(r => r.SessionId, help: "The session that pays for the request (default: a temporary session with --max-price as its budget).")
            .With(r => r.Method, r => r.IdempotencyKey)
            .Option(r => r.TimeoutMs, "--timeout", "The deadline for each request, such as 500ms or 90s (default: 10m).", Values.Milliseconds(MaxTimeout))
            .Runs(async (cli, r) => await FetchAsync(cli, await AttachAsync(cli, r, cli.Get(file)), cli.Get(folder)));
    }

    public static Command Session() =>
        new("session", "Manage sessions and their budgets. A session limits the total cost of its calls and records them in a trace.")
        {
            new ApiCommand<StateBegin>("begin", "Begin a session with a budget.")
                .Argument(r => r.Budget.Max, "BUDGET")
                .With(r => r.Budget.Currency, r => r.AgentId)
                .Shows(PrintSession),
            new ApiCommand<StateList>("list", "List sessions, newest first.").With(r => r.Limit).Shows(PrintSessions),
            new ApiCommand<StateGet>("get", "Show a session, its tasks by status and its latest calls.")
                .Option(r => r.From, help: FromHelp, initial: LastSteps)
                .Shows(PrintSession),
            new ApiCommand<StateEnd>("end", "End a session. Its tasks and running calls continue.")
                .Option(r => r.From, help: FromHelp, initial: LastSteps)
                .Shows(PrintSession),
            new ApiCommand<StateCancel>("cancel", "End a session, and stop its tasks and calls.")
                .Option(r => r.From, help: FromHelp, initial: LastSteps)
                .Shows(PrintSession),
            new ApiCommand<StateResume>("resume", "Reopen a session, and finish its failed and canceled tasks.")
                .Option(r => r.Budget, help: "The new total budget, including the amount spent (default: the current budget).")
                .Option(r => r.TaskBudget, help: "The maximum cost of each task's remaining steps (default: the rest of the task's own budget).")
                .Option(r => r.From, help: FromHelp, initial: LastSteps)
                .Runs(async (cli, r) => await cli.PrintAsync(await SessionResumer.RunAsync(cli, r), PrintSession)),
        };

    private static async Task DiscoverAsync(CommandContext cli, ToolDiscover request)
    {
        var response = await cli.CallAsync(request with { Explain = true });
        var (tools, reason, _) = response.Record!;
        if (cli.IsJson)
        {
            Print.Notices(reason);
        }

        if (reason is null)
        {
            await cli.PrintAsync(tools, PrintTools);
            return;
        }

        await cli.ReportAsync(tools, CliErrorTranslator.FormatError(cli.Parsed, reason));
    }

    private static async Task<MicropaymentsFetch> AttachAsync(CommandContext cli, MicropaymentsFetch request, string? path) =>
        path switch
        {
            null => request,
            _ when request.Body is not null => throw CommandException.Usage("--file is the request body. Remove either it or --body."),
            _ when !File.Exists(path) => throw CommandException.Usage($"--file: {path} is not a file."),
            _ => request with { Body = await cli.Api.UploadAsync(path, mimeType: null, cli.Token), Method = request.Method == "GET" ? "POST" : request.Method },
        };

    private static async Task FetchAsync(CommandContext cli, MicropaymentsFetch request, DirectoryInfo? folder)
    {
        cli.OutcomeIfCanceled = NothingPaid;
        string? sessionId = null;
        try
        {
            var result = await cli.Api.CallInSessionAsync(request.SessionId, request.MaxPrice, SendAsync, cli.Token);
            cli.ExitCode = result.Status is >= 200 and < 400 ? 0 : 1;
            var saveFile = await ResultFiles.DownloadAsync(cli, result.Body.Length == 0 ? result.File : null, [], folder);
            await cli.PrintAsync(result, _ => PrintResponse(result, saveFile));
        }
        catch (OperationCanceledException) when (sessionId is not null)
        {
            // The peer continues the request, which can pay until its session has ended.
            var session = await cli.Api.CallAsync(new StateGet(sessionId), CancellationToken.None);
            throw CommandException.Canceled(
                session is { EndedAt: not null, Budget: { Spent: 0, Reserved: 0 } }
                    ? NothingPaid
                    : $"The request continues, and a payment of up to {request.MaxPrice} USDC is not refunded. {GetCostAdvice(sessionId)}"
            );
        }

        Task<Fetched> SendAsync(string id)
        {
            sessionId = id;
            return cli.CallAsync(request with { SessionId = id });
        }
    }

    private static async Task InvokeInSessionAsync(CommandContext cli, ToolInvoke request, string? budget, DirectoryInfo? folder)
    {
        if (!Amount.TryParse(budget, Currency.Usdc, out var max, out var error))
        {
            throw CommandException.Usage(error);
        }

        cli.OutcomeIfCanceled = NothingPaid;
        var call = await cli.ResolveAsync(request with { Folder = LocalToolsOption.WorkingFolder });
        var result = await cli.Api.CallInSessionAsync(
            request.SessionId,
            max.ToDecimal(),
            id => InvokeAsync(cli, call with { SessionId = id }),
            cli.Token,
            request.IdempotencyKey
        );
        cli.ExitCode = result.Ok ? 0 : 1;
        var saveFiles = await ResultFiles.DownloadAsync(cli, ApiJson.From(result.Files ?? []), result.Blocks, folder);
        await cli.PrintAsync(result, _ => PrintResult(cli.Parsed, result, saveFiles));
    }

    /// <summary>Calls a tool. After Ctrl-C, cancels the call and still returns its outcome, which shows whether it was charged.</summary>
    private static async Task<ToolResult> InvokeAsync(CommandContext cli, ToolInvoke call)
    {
        // A member's tool can be called by its name, without a search that shows its terms.
        var tools = await cli.CallAsync(new ToolList(IncludeCircles: true));
        if (tools.Any(tool => tool.Id == call.ToolId && tool is { NoRefunds: true, Trust: not "own" }))
        {
            Print.Notices("The provider gives no refunds: a failed or canceled call is charged.");
        }

        var key = call.IdempotencyKey ?? $"{Contracts.Tools.ToolCommands.GeneratedKeyPrefix}{Guid.CreateVersion7():N}";
        var running = cli.Api.CallAsync(call with { IdempotencyKey = key }, CancellationToken.None);
        await ((Task)running).WaitAsync(cli.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return running.IsCompleted ? await running : await CancelAsync(cli, call, key, running);
    }

    private static async Task<ToolResult> CancelAsync(CommandContext cli, ToolInvoke call, string key, Task<ToolResult> running)
    {
        await cli.Api.CallAsync(new ToolCancel(call.SessionId, key), CancellationToken.None);
        ToolResult result;
        try
        {
            result = await running;
            if (call.IdempotencyKey is not null && result is { Ok: false, Cost: > 0 })
            {
                // A call with the user's own key returns before the provider responds. Its repeat has the refund, and runs nothing.
                result = await cli.Api.CallAsync(call with { TimeoutMs = RefundTimeoutMs }, CancellationToken.None);
            }
        }
        catch (CommandException e) when (e.Code is ErrorCodes.Timeout or ErrorCodes.PaymentPending or ErrorCodes.PeerUnreachable or ErrorCodes.NotFound)
        {
            var session = await cli.Api.CallAsync(new StateGet(call.SessionId), CancellationToken.None);
            throw CommandException.Canceled(
                session.Budget is { Spent: 0, Reserved: 0 } ? NothingPaid : $"No refund has been confirmed. {GetCostAdvice(call.SessionId)}"
            );
        }

        if (result.Ok)
        {
            Print.Notices("The call finished before it could be canceled, so nothing was refunded.");
        }

        var outcome = result switch
        {
            { Cost: > 0 } => $"{result.Cost} USDC was paid, and the provider has not refunded it. {GetCostAdvice(call.SessionId)}",
            { Refunded: > 0 } => $"{result.Refunded} USDC was refunded.",
            _ => NothingPaid,
        };

        // The API reports every stopped call as a timeout. Any other error ended the call before Ctrl-C did.
        var isStopped = ErrorText.HasCode(result.Error, ErrorCodes.Timeout);
        return isStopped ? result with { Error = ErrorText.Format(CommandException.CanceledCode, $"The call was canceled. {outcome}") } : result;
    }

    private static string GetCostAdvice(string sessionId) => $"For the final cost, run 'hyperspace session get {sessionId}'.";

    private static void PrintTools(IReadOnlyList<Tool> tools) =>
        new Table<Tool>()
            .Label("TOOL", tool => PeerNames.Replace(tool.Id))
            .Label("FROM", tool => tool.Trust)
            .Number("PRICE", ToolsCommand.FormatPrice)
            .Text("DESCRIPTION", tool => tool.Trust == "stranger" ? UntrustedText.ToLine(tool.Description, MaxStrangerDescriptionLength) : tool.Description)
            .Optional("MATCH", tool => Quantities.Score(tool.Score))
            .Print(tools);

    private static void PrintResult(ParseResult parsed, ToolResult result, Action saveFiles)
    {
        if (result.Content.Length > 0)
        {
            Print.Verbatim(result.Content);
        }

        saveFiles();
        var error = result.Error is null ? null : CliErrorTranslator.FormatError(parsed, result.Error);
        var failure = ErrorText.HasCode(result.Error, CommandException.CanceledCode) ? "canceled" : "failed";
        var outcome = result.Ok ? "ok" : failure;
        Print.Notices(result.LeftOut, error);
        Print.Notices($"{outcome} in {result.DurationMs} ms, cost {result.Cost}");
    }

    private static void PrintResponse(Fetched result, Action saveFile)
    {
        if (result.File is null || result.Body.Length > 0)
        {
            Print.Verbatim(result.Body);
        }

        saveFile();
        var paid = result.Receipt is { } receipt ? $"; {result.Payment}: {receipt.Amount} {receipt.Currency} to {receipt.Payee} by {receipt.Wire}" : "";
        Print.Notices($"{result.Status} in {result.DurationMs} ms{paid}{(result.Reason is null ? "" : $" ({result.Reason})")}");
    }

    private static void PrintSessions(IReadOnlyList<ListedSession> sessions) =>
        new Table<ListedSession>("This peer has no sessions. To begin one, run 'hyperspace session begin BUDGET'.")
            .Label("ID", session => session.Id)
            .Text("AGENT", session => session.AgentId)
            .Label("STATUS", session => session.Status)
            .Label("STARTED", session => session.StartedAt)
            .Optional("SPENT", session => Quantities.Money(session.Budget.Spent, session.Budget.Currency))
            .Optional("RESERVED", session => session.Budget.Reserved > 0 ? Quantities.Money(session.Budget.Reserved, session.Budget.Currency) : null)
            .Print(sessions);

    private static string FormatCounts(SessionTasks tasks)
    {
        (int Count, string Status)[] counts =
        [
            (tasks.Waiting, "waiting"),
            (tasks.Running, "running"),
            (tasks.Asking, "asking"),
            (tasks.Completed, "completed"),
            (tasks.Failed, "failed"),
            (tasks.Canceled, "canceled"),
        ];
        return string.Join(", ", counts.Where(group => group.Count > 0).Select(group => $"{group.Count} {group.Status}"));
    }

    private static void PrintSession(Session session)
    {
        var budget = session.Budget;
        var tasks = session.Tasks;
        Print.Rows([
            new("ID", session.Id),
            new("agent", session.AgentId),
            new("status", session.Status),
            new("spent", $"{budget.Spent} of {Quantities.Money(budget.Max, budget.Currency)}"),
            new("reserved", budget.Reserved > 0 ? Quantities.Money(budget.Reserved, budget.Currency) : null),
            new("tasks", tasks.Total > 0 ? $"{tasks.Total}: {FormatCounts(tasks)}" : null),
            new("cost of tasks", tasks.Cost > 0 ? Quantities.Money(tasks.Cost, budget.Currency) : null),
            new("wait reason", tasks.WaitReason),
            new("running calls", session.RunningCalls > 0 ? session.RunningCalls : null),
            new("to stop", session.RunningTasks + session.RunningCalls > 0 ? $"hyperspace session cancel {session.Id}" : null),
            new("to continue", tasks.Failed + tasks.Canceled > 0 ? $"hyperspace session resume {session.Id}" : null),
            new("started", session.StartedAt),
            new("ended", session.EndedAt),
            new("not shown", session.Steps > session.Trace.Count ? $"{session.Steps - session.Trace.Count} earlier calls" : null),
            new("context", session.Context),
            new("result", session.Result),
        ]);
        Terminal.Out.WriteLine();
        if (tasks.Failures.Count > 0)
        {
            Print.Rows([.. tasks.Failures.Select(failure => new Field($"{failure.Count} failed", failure.Reason))]);
            Terminal.Out.WriteLine();
        }

        new Table<TraceStep>("The session has no calls.")
            .Label("CALL", step => PeerNames.Replace(step.Name))
            .Number("COST", step => step.Cost)
            .Number("TIME", step => Quantities.Milliseconds(step.DurationMs))
            .Text("RESULT", step => step.Ok ? "ok" : step.Error ?? "failed")
            .Optional("KIND", step => step.Kind)
            .Print(session.Trace);
    }
}
