using System.CommandLine;
using System.Globalization;
using System.Text;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>The command line of <c>hyperspace batch</c>, with the files that it names. Creating it validates all of them.</summary>
internal sealed class BatchOptions
{
    private const int MaxPromptBytes = 200_000;
    private const int ModelAtOnce = 8;
    private const int WorkersAtOnce = 100;

    private static readonly Argument<string> Table = new("FILE") { Description = "A table in CSV, TSV, XLSX or JSON Lines. Each row is one task." };
    private static readonly Option<string?> PromptFile = new("--prompt") { Description = "A file with the instructions for every row.", HelpName = "FILE" };
    private static readonly Option<string?> ModelOption = new("--model")
    {
        Description = "A model of 'models list' or of a local server, or the URL of an OpenAI-compatible server (default: the workers of --type).",
    };
    private static readonly Option<string?> ModelName = new("--model-name") { Description = "The model's name at a URL (default: the server's only model)." };
    private static readonly Option<string?> KeyVariable = new("--model-key-env")
    {
        Description = "The variable with the URL's key (default: HYPERSPACE_MODEL_KEY, unless your peer's settings give that to another server).",
    };
    private static readonly Option<decimal?> PriceIn = CreateAmount("--price-in", "The URL's price for a million input tokens, in USDC (default: free).");
    private static readonly Option<decimal?> PriceOut = CreateAmount("--price-out", "The URL's price for a million output tokens (default: --price-in).");
    private static readonly Option<decimal?> BudgetOption = CreateAmount("--budget", "The table's total budget, in USDC (default: its last budget, or 0).");
    private static readonly Option<string?> Type = new("--type") { Description = "The task type (default: the names of the prompt file and its folder)." };
    private static readonly Option<string[]> InputColumns = new("--input") { Description = "A column to send. Repeat the option for several (default: all)." };
    private static readonly Option<string?> SchemaFile = new("--schema")
    {
        Description = "A file with the JSON Schema of an answer. Each of its properties gets a column.",
        HelpName = "FILE",
    };
    private static readonly Option<int?> LimitOption = new("--limit") { Description = "Answer only this number of first rows (default: all)." };
    private static readonly Option<bool> RedoOption = new("--redo") { Description = "Answer the unreviewed rows again." };
    private static readonly Option<string?> Out = new("--out") { Description = "The results file (default: FILE with .results before its extension)." };
    private static readonly Option<int?> AtOnceOption = new("--at-once")
    {
        Description = "The maximum number of running rows (default: 8, or 100 for workers).",
    };
    private static readonly Option<string?> Timeout = new("--timeout")
    {
        Description = "The time limit of a model's request or a worker's task, such as 90s (default: 10m for a model, and none while a task advances).",
    };
    private static readonly Option<string?> AudienceOption = new("--audience")
    {
        Description = "Whose workers may receive rows: private, a circle's name or public (default: your peer, its circle and trusted peers).",
    };
    private static readonly Option<bool> ShareLessons = new("--share-lessons") { Description = "Send the lessons to any worker. A stranger can keep them." };
    private static readonly Option<Encoding?> EncodingOption = TableFile.CreateEncodingOption();
    private static readonly Option<string?> Sheet = TableFile.CreateSheetOption();

    private readonly CommandContext _cli;

    /// <exception cref="CommandException">An option or a file is invalid.</exception>
    public BatchOptions(CommandContext cli)
    {
        _cli = cli;
        if (Validate() is { } fault)
        {
            throw CommandException.Usage(fault);
        }

        Input = TableFile.Read(
            InputPath,
            new TableOptions
            {
                Encoding = cli.Get(EncodingOption),
                Sheet = cli.Get(Sheet),
                IsKnownColumn = cli.Get(InputColumns)!.Contains,
            }
        );
        Inputs = cli.Get(InputColumns) is [_, ..] named ? [.. named.Distinct()] : [.. Input.Columns];
        if (Inputs.Except(Input.Columns).FirstOrDefault() is { } unknown)
        {
            throw CommandException.Usage($"--input: the table has no column '{unknown}'. Its columns are: {Print.Shorten(string.Join(", ", Input.Columns))}.");
        }

        if (Input.Rows.Count == 0)
        {
            throw CommandException.Usage($"{InputPath} has a header and no row. Add a row for each task.");
        }

        Prompt = PromptPath is null ? "" : UserFile.ReadText(PromptPath, MaxPromptBytes).Trim().ReplaceLineEndings("\n");
        if (PromptPath is not null && Prompt.Length == 0)
        {
            throw CommandException.Usage($"{PromptPath} is empty. Write the instructions for every row into it.");
        }

        Schema = cli.Get(SchemaFile) is { } file ? AnswerSchema.Read(Resolve(file)) : null;
        Model = cli.Get(ModelOption) is { } model ? ReadModel(model) : null;
    }

    public TableFile Input { get; }

    /// <summary>The columns that are sent.</summary>
    public string[] Inputs { get; }

    public string Prompt { get; }

    public AnswerSchema? Schema { get; }

    /// <summary>The model, or null if workers answer.</summary>
    public ModelChoice? Model { get; }

    public string InputPath => Resolve(_cli.Get(Table));

    public string? PromptPath => _cli.Get(PromptFile) is { } file ? Resolve(file) : null;

    public string ResultsPath => _cli.Get(Out) is { } file ? Resolve(file) : Path.ChangeExtension(InputPath, $".results{Path.GetExtension(InputPath)}");

    public string TaskType =>
        TaskTypes.Normalize(_cli.Get(Type) ?? $"{Path.GetFileName(Path.GetDirectoryName(PromptPath))} {Path.GetFileNameWithoutExtension(PromptPath)}");

    public decimal? Budget => _cli.Get(BudgetOption);

    public int Limit => _cli.Get(LimitOption) ?? int.MaxValue;

    public bool Redoes => _cli.Get(RedoOption);

    public int AtOnce => _cli.Get(AtOnceOption) ?? (Model is null ? WorkersAtOnce : ModelAtOnce);

    /// <summary>The option that passes the model's key to another command, or nothing.</summary>
    public string KeyOption => _cli.Get(KeyVariable) is { } variable ? $" {KeyVariable.Name} {variable}" : "";

    private int? TimeoutMs => _cli.Get(Timeout) is { } text ? (int)Durations.Parse(text, TimeSpan.FromDays(1)).TotalMilliseconds : null;

    /// <summary>The schema's file as it was typed, or null.</summary>
    public string? SchemaPath => _cli.Get(SchemaFile);

    public static void AddTo(Command command)
    {
        command.Add(Table);
        Option[] options =
        [
            PromptFile,
            ModelOption,
            BudgetOption,
            Type,
            InputColumns,
            SchemaFile,
            LimitOption,
            RedoOption,
            Out,
            ModelName,
            KeyVariable,
            PriceIn,
            PriceOut,
            AtOnceOption,
            Timeout,
            AudienceOption,
            ShareLessons,
            EncodingOption,
            Sheet,
        ];
        Array.ForEach(options, command.Add);
    }

    /// <summary>Returns the request of every row's task, for a model's worker or else for those of the task type.</summary>
    public RecursiveRun CreateRequest(string sessionId, string? modelWorker)
    {
        // The model's client has its own timeouts and retries.
        const int DayMs = 86_400_000;
        if (modelWorker is not null)
        {
            return new("", TaskType, new([new("task", Tool: modelWorker, Tries: 1, TimeoutMs: DayMs)]), sessionId, Reserve: false);
        }

        var plan = Schema is null ? null : new TaskPlan([new("task", TaskType, Output: Schema.Json)]);
        return new(Prompt, TaskType, plan, sessionId, TimeoutMs: TimeoutMs, Audience: _cli.Get(AudienceOption), Reserve: false)
        {
            ShareLessons = _cli.Get(ShareLessons),
        };
    }

    private static Option<decimal?> CreateAmount(string name, string description) =>
        new(name)
        {
            Description = description,
            HelpName = "AMOUNT",
            CustomParser = argument =>
            {
                var text = argument.Tokens[0].Value;
                if (decimal.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var amount) && amount == Math.Round(amount, 6))
                {
                    return amount;
                }

                argument.AddError($"Invalid {name} '{text}': expected an amount with a decimal point and up to six decimals, such as 0.50.");
                return null;
            },
        };

    private static string Resolve(string path) => Path.GetFullPath(path, Terminal.Folder);

    private string? Validate()
    {
        var isUrl = _cli.Get(ModelOption)?.Contains("://", StringComparison.Ordinal) == true;
        var hasUrlOption = (_cli.Get(ModelName) ?? _cli.Get(KeyVariable)) is not null || (_cli.Get(PriceIn) ?? _cli.Get(PriceOut)) is not null;
        string?[] sources = [InputPath, PromptPath, _cli.Get(SchemaFile) is { } schema ? Resolve(schema) : null];
        return _cli.Get(ModelOption) switch
        {
            not null when PromptPath is null => "A model needs instructions. Pass a file with --prompt.",
            null when _cli.Get(Type) is null && PromptPath is null => "Pass --prompt and --model, or the --type of workers that answer the rows.",
            not null when _cli.Get(AudienceOption) is not null || _cli.Get(ShareLessons) =>
                "--audience and --share-lessons concern workers. Omit them, or --model.",
            _ when hasUrlOption && !isUrl => "--model-name, --model-key-env and the prices need a URL in --model. Any other model has its own.",
            _ when TaskType == TaskTypes.Default => "The task type 'general' takes no feedback. Pass another with --type.",
            _ when Limit < 1 => "Invalid --limit: expected 1 or more.",
            _ when _cli.Get(AtOnceOption) is < 1 or > WorkersAtOnce => $"Invalid --at-once: expected 1 to {WorkersAtOnce}.",
            _ when sources.Contains(ResultsPath) => "The results would overwrite a file that the command reads. Pass another --out.",
            _ when !Path.GetExtension(ResultsPath).Equals(Path.GetExtension(InputPath), StringComparison.OrdinalIgnoreCase) =>
                $"The results have the input's format. Pass an --out that ends with '{Path.GetExtension(InputPath)}'.",
            _ when File.Exists(Path.Combine(Path.GetDirectoryName(InputPath)!, $".{Path.GetFileName(InputPath)}.journal")) =>
                $"{Path.GetFileName(InputPath)} holds the results of another table. To have its reviews read, repeat the command with that table.",
            _ => null,
        };
    }

    private ModelChoice ReadModel(string model)
    {
        var choice = TimeoutMs is { } timeout ? new ModelChoice(TimeoutMs: timeout) : new();
        if (!model.Contains("://", StringComparison.Ordinal))
        {
            return choice with { Name = model };
        }

        var url = ModelEndpointOption.ParseUrl(model) ?? throw CommandException.Usage("Invalid --model: expected a URL such as http://127.0.0.1:11434/v1.");
        var key = ModelKeys.Find(url, _cli.Get(KeyVariable), new Settings(_cli.Data).ReadModels());
        if (_cli.Get(PriceIn) is null && (key is not null || _cli.Get(PriceOut) is not null))
        {
            throw CommandException.Usage(
                "The model has no input price, so no budget can apply. Nothing was sent. Pass --price-in and --price-out. They can be 0."
            );
        }

        return choice with
        {
            Name = _cli.Get(ModelName),
            Url = model,
            Key = key,
            PriceIn = _cli.Get(PriceIn),
            PriceOut = _cli.Get(PriceOut),
        };
    }
}
