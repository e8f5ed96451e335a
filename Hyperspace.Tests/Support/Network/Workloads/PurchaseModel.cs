using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>
/// Buys the work of the admins' agents, as tool calls, tasks, tasks with a file, and plans. The model counts what the agents executed and what the buyers
/// received. Both ledgers must show the same debt, which must match those counts and stay within the buyers' budgets, also after a restore.
/// </summary>
internal sealed class PurchaseModel(Workload workload) : IWorkloadModel
{
    private const decimal Price = 0.01m;

    // Small enough that some sessions run out.
    private const decimal Budget = 0.035m;
    private const int TaskTimeoutMs = 60_000;
    private const int FileBytes = 300_000;
    private static readonly TimeSpan WorkDuration = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan DeliveryWriteDelay = TimeSpan.FromMilliseconds(100);

    private readonly List<Order> _orders = [];
    private readonly List<Account> _accounts = [];
    private readonly Dictionary<Account, Budget> _budgets = [];

    public int Weight => 12;

    public async Task OnStartedAsync(TestPeer peer)
    {
        if (workload.Admins.Contains(peer))
        {
            // The agent's connection ends when its peer stops.
            await TaskAgent.ServeAsync(peer, GetTaskType(peer), (_, task) => WorkAsync(task), (double)Price, maxConcurrency: 8);
        }
    }

    public async Task BeginRoundAsync()
    {
        // Money flows one way between two peers, so that no error can cancel another.
        foreach (var (seller, buyer) in workload.Admins.SelectMany(seller => workload.Network.Peers.Where(p => p.Number > seller.Number), ValueTuple.Create))
        {
            var isNewerThanBackup = workload.Disasters is { HasRestored: false } && workload.Disasters.BackedUp == buyer;
            _accounts.Add(new Account(buyer, seller, (await buyer.CallAsync(new StateBegin(Budget))).Id) { IsNewerThanBackup = isNewerThanBackup });
        }
    }

    public async Task RunAsync(TestPeer peer, Random random)
    {
        var current = _accounts.AsEnumerable().Reverse().DistinctBy(account => (account.Buyer, account.Seller));
        var account = random.Pick([.. current.Where(account => account.Buyer == peer || account.Seller == peer)]);
        var (buyer, seller) = (account.Buyer, account.Seller);
        var isTask = random.Next(2) == 0 && workload.Members.Expected.Contains(buyer);
        var order = new Order(account, isTask ? workload.Audiences.MarkForCircle(buyer) : workload.Audiences.MarkFor(buyer, seller), isTask);
        _orders.Add(order);
        order.Steps = isTask && random.Next(3) == 0 ? 2 : 1;
        if (isTask && random.Next(2) == 0)
        {
            var bytes = new byte[FileBytes];
            random.NextBytes(bytes);
            order.File = (
                await workload.TryAsync($"{buyer} upload {order.Marker}", () => workload.Network.RunAsync(buyer.Api.UploadAsync(bytes, "scan.bin")))
            )?.ToJsonElement();
        }

        await SendAsync(order);
    }

    // A client may repeat any request with its idempotency key, whether or not it has received the result.
    public Task RecoverAsync() => Task.WhenAll(_orders.Where(order => !IsLost(order.Account)).Select(SendAsync));

    public async IAsyncEnumerable<string> CheckAsync()
    {
        // If a backup is older than a buyer's first purchase from a seller, only the next purchase or doctor finds that debt.
        if (workload.Disasters is { HasRestored: true, BackedUp: { } restored })
        {
            await restored.CallAsync(new NodeDiagnose());
        }

        foreach (var order in _orders.Where(order => order.TaskId is not null && !IsLost(order.Account)))
        {
            var task = await order.Account.Buyer.CallInAllCirclesAsync(new RecursiveGet(order.TaskId!));
            if (task.EndedAt is null || (order.IsDelivered && task.Error is not null))
            {
                yield return $"Acknowledged task: {order.Marker} is {task.Status}.";
            }
            else if (task.Error is null)
            {
                Deliver(order, task.Output?.ToString());
            }
            else if (!(order.MayFail |= order.Executions > 0 || !workload.Members.IsSettled(order.Account.Buyer) || HasReachedLimit(task)))
            {
                yield return $"Waiting: {order.Marker} never ran, and failed with {task.Error}";
            }
        }

        foreach (var order in _orders.Where(order => order.Executions > (order.IsTask ? order.ExecutionsAtDelivery : 1)))
        {
            yield return $"Idempotency: {order.Marker} was executed {order.Executions} times.";
        }

        foreach (var pair in _accounts.GroupBy(account => (account.Buyer, account.Seller)))
        {
            await foreach (var difference in CheckDebtAsync(pair.Key.Buyer, pair.Key.Seller, [.. pair]))
            {
                yield return difference;
            }
        }
    }

    private static string GetTaskType(TestPeer seller) => $"work-{seller}";

    private static async Task<decimal> GetPositionAsync(TestPeer peer, TestPeer other) =>
        (await peer.CallInAllCirclesAsync(new LedgerCredit(other.Id))).Sum(credit => decimal.Parse(credit.Position.Text, CultureInfo.InvariantCulture));

    private static bool HasReachedLimit(TaskResult task) =>
        task.Error!.Contains(ErrorCodes.BudgetExceeded, StringComparison.Ordinal) || task.Error.StartsWith(ErrorCodes.Timeout, StringComparison.Ordinal);

    private static void Deliver(Order order, string? result)
    {
        if (order.Executions < order.Steps || result?.Contains($"done {order.Marker}", StringComparison.Ordinal) != true)
        {
            throw new ViolationException($"Result: {order.Marker} returned '{result}' after {order.Executions} executions.");
        }

        order.ExecutionsAtDelivery ??= order.Executions;
    }

    // A restored buyer forgets its later sessions and tasks, but not its debt.
    private bool IsLost(Account account) => account.IsNewerThanBackup && workload.Disasters.HasRestored;

    private Task SendAsync(Order order) => order.IsTask ? StartTaskAsync(order) : InvokeAsync(order);

    private async IAsyncEnumerable<string> CheckDebtAsync(TestPeer buyer, TestPeer seller, List<Account> accounts)
    {
        var (owed, claimed) = (-await GetPositionAsync(buyer, seller), await GetPositionAsync(seller, buyer));
        if (owed != claimed)
        {
            yield return $"Ledgers: {buyer} owes {owed} by its own ledger, and {claimed} by the ledger of {seller}.";
        }

        var orders = _orders.FindAll(order => accounts.Contains(order.Account));
        var (delivered, executed) = (orders.Sum(order => order.MinCost), orders.Sum(order => order.Executions) * Price);
        if (claimed < delivered || claimed > executed)
        {
            yield return $"Charge: {seller} charged {buyer} {claimed} for work of which {executed} was executed and {delivered} was delivered.";
        }

        var spent = 0m;
        foreach (var account in accounts)
        {
            if (!IsLost(account))
            {
                _budgets[account] = (await buyer.CallInAllCirclesAsync(new StateGet(account.SessionId))).Budget;
            }

            var budget = _budgets[account];
            var received = orders.Where(order => order.Account == account).Sum(order => order.MinCost);
            spent += budget.Spent;
            if (received > budget.Spent || budget.Spent > Budget || budget.Reserved != 0)
            {
                yield return $"Budget: {buyer} received work for {received} from {seller} in a session with {budget}.";
            }
        }

        if (spent < owed || spent > owed + orders.Where(order => order.MayBeFree).Sum(order => order.MaxReceivedCost))
        {
            yield return $"Sessions: {buyer} owes {seller} {owed}, but its sessions spent {spent}.";
        }
    }

    private async Task StartTaskAsync(Order order)
    {
        var (buyer, seller, session) = order.Account;
        var task = JsonSerializer.SerializeToElement(order.Marker);
        var type = GetTaskType(seller);
        var run = new RecursiveRun(task, type, SessionId: session, TimeoutMs: TaskTimeoutMs, Wait: false, Audience: TestNetwork.CircleName)
        {
            IdempotencyKey = order.Marker,
            Files = order.File is { } file ? [file] : null,
        };
        if (order.Steps == 2)
        {
            run = run with { TaskType = null, Plan = new([new("first", type, Input: From("input")), new("second", type, Input: From("first"))]) };
        }

        var started = await workload.TryAsync(buyer, run, $"{order.Marker} at {seller}, steps: {order.Steps}, file: {order.File is not null}");
        order.StartedAt ??= started?.StartedAt;
        order.TaskId ??= started?.TaskId;
        if (started is not null && started.StartedAt != order.StartedAt)
        {
            throw new ViolationException($"Acknowledged task: the key of {order.Marker} started another task.");
        }

        static JsonElement From(string step) => JsonSerializer.SerializeToElement(new JsonObject { ["$from"] = step });
    }

    private async Task InvokeAsync(Order order)
    {
        var (buyer, seller, session) = order.Account;
        var parameters = JsonSerializer.SerializeToElement(new { message = order.Marker });
        var call = new ToolInvoke(
            $"{seller.Id}/{WorkerSelector.GetToolName(GetTaskType(seller))}",
            session,
            parameters,
            MaxPrice: Price,
            IdempotencyKey: order.Marker
        );
        switch (await workload.TryAsync(buyer, call, $"{order.Marker} at {seller}"))
        {
            case { Ok: true } result:
                Deliver(order, result.Content);
                break;
            case { } result:
                workload.Network.History.Add($"{order.Marker} failed and cost {result.Cost}: {result.Error}");
                break;
        }
    }

    private async Task<JsonNode?> WorkAsync(JsonNode task)
    {
        var marker = AudienceModel.FindMarkers(task.ToJsonString()).First();
        workload.Network.History.Add($"an agent executes {marker}");
        var order = _orders.Single(order => order.Marker == marker);
        order.Executions++;
        _ = WatchDiskAsync(order);
        await Task.Delay(WorkDuration, workload.Network.Time);
        return $"done {marker}";
    }

    // A seller records a delivery after it has sent the result. If that write fails, the doubt is resolved in the buyer's favor.
    private async Task WatchDiskAsync(Order order)
    {
        var failures = order.Account.Seller.Disk.Failures;
        await Task.Delay(WorkDuration + DeliveryWriteDelay, workload.Network.Time);
        order.MayBeFree |= order.Account.Seller.Disk.Failures > failures;
    }

    private sealed record Account(TestPeer Buyer, TestPeer Seller, string SessionId)
    {
        public bool IsNewerThanBackup { get; init; }
    }

    private sealed record Order(Account Account, string Marker, bool IsTask)
    {
        public string? TaskId { get; set; }

        public DateTimeOffset? StartedAt { get; set; }

        public JsonElement? File { get; set; }

        public int Steps { get; set; }

        public int Executions { get; set; }

        public int? ExecutionsAtDelivery { get; set; }

        public bool IsDelivered => ExecutionsAtDelivery is not null;

        public bool MayFail { get; set; }

        public bool MayBeFree { get; set; }

        public decimal MinCost => IsDelivered && !MayBeFree ? Steps * Price : 0;

        public decimal MaxReceivedCost => (IsDelivered ? Steps : Steps - 1) * Price;
    }
}
