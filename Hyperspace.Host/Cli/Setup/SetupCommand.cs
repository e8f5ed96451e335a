using System.CommandLine;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Backups;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Mcp.Install;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Setup;

/// <summary>The <c>hyperspace setup</c> command. Every step can be repeated, so the command also repairs an installation.</summary>
internal sealed class SetupCommand(ParseResult parsed, string data, CancellationToken cancellationToken)
{
    private const int MaxRelayWaitSeconds = 20;
    private static readonly Argument<string?> Ticket = new("TICKET")
    {
        Description = "A teammate's ticket (default: HYPERSPACE_TICKET, or else create a circle).",
        Arity = ArgumentArity.ZeroOrOne,
    };
    private static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Make all listed changes without asking for confirmation." };
    private static readonly Option<bool> NoImport = new("--no-import") { Description = "Do not import instruction files." };
    private static readonly Option<bool> NoSkills = new("--no-skills") { Description = "Do not follow the circle's skills." };
    private static readonly Option<bool> NoAllow = new("--no-allow") { Description = "Do not let agents call the read-only tools without asking." };
    private static readonly Option<bool> AlwaysOn = new("--always-on")
    {
        Description = "Set up a server that holds the circle's records for members that are never online together. Connects no coding agents.",
    };
    private static readonly Option<bool> Refresh = new("--refresh") { Description = "Only move an existing setup to this version, as the installer does." };

    public static Command Create() =>
        new Command("setup", "Start the peer, join your team and connect your coding agents. Also accepts the settings of 'start'.")
        {
            Ticket,
            Yes,
            NoImport,
            NoSkills,
            NoAllow,
            AlwaysOn,
            Refresh,
        }
            .WithSettings(PeerSettings.All, isHidden: true)
            .WithHandler(HandleAsync);

    private static Task<int> HandleAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        if (parsed.GetValue(CommonOptions.Json))
        {
            throw CommandException.Usage("setup prints no JSON. Check its exit code, or run 'hyperspace doctor --json'.");
        }

        if (!parsed.GetValue(Refresh))
        {
            return new SetupCommand(parsed, parsed.GetValue(CommonOptions.Data)!.FullName, cancellationToken).RunAsync();
        }

        if (UserService.DataDirectory is { } data)
        {
            return new SetupCommand(parsed, data, cancellationToken).RefreshAsync();
        }

        return Task.FromResult(0);
    }

    private async Task<int> RunAsync()
    {
        if (UserService.DataDirectory is { } other && !UserService.IsSetUp(data))
        {
            throw new CommandException($"Your agents are set up with {other}. Pass --data {other}, or run 'hyperspace uninstall' first.");
        }

        // --circle names the circle to create, so it cannot be the scope of the calls.
        ApiClient.UseProject(null);
        var ticket = TakeTicket();
        SavedVariables.Load(data);
        CheckUnsavedVariables(Settings.For(parsed));
        if (parsed.GetValue(AlwaysOn))
        {
            return await SetUpServerAsync(ticket);
        }

        return await SetUpWorkstationAsync(ticket);
    }

    private async Task<int> SetUpWorkstationAsync(string? ticket)
    {
        var options = ReadUnattended(Settings.For(parsed));
        var service = UserService.For(data);
        var clients = ClientPlan.ForDetected(data, allowsReading: !parsed.GetValue(NoAllow));
        var hasManager = await UserService.TryRunAsync(service.Probe, cancellationToken);
        var managedService = hasManager ? service : null;
        PrintPlan(options, managedService, clients, isJoining: ticket is not null);
        await ConfirmAsync();

        await StartAsync(managedService);
        var areClientsApplied = TryApplyAll(clients);
        using var api = ApiClient.ForDataDirectory(data);
        var circle = await EnterCircleAsync(api, ticket, options);
        if (circle is { Role: not "reader" })
        {
            await RepositoryCommands.OfferAsync(api, mayAsk: !parsed.GetValue(Yes), cancellationToken);
        }

        var importCode = 0;
        if (!parsed.GetValue(NoImport))
        {
            importCode = await InvokeAsync("lessons", "import", $"--yes={parsed.GetValue(Yes)}");
        }

        var (isPeerBroken, isSetupBroken) = await DiagnoseAsync(api);

        // Repeating setup cannot fix the peer's own findings, such as a missing internet connection.
        var code = areClientsApplied && !isSetupBroken ? importCode : 1;
        Print.Lines(code == 0 ? "\nSetup is complete. Restart your coding agents." : "\nFix the problems above, then run 'hyperspace setup' again.");
        if (circle is { Role: "admin", Members: 1 })
        {
            await InviteAsync(api, circle.Name, options, expectsRelay: options.JoinsNetwork && !isPeerBroken);
        }

        return code;
    }

    /// <summary>Applies every plan, even after a failure. Returns whether all succeeded.</summary>
    private static bool TryApplyAll(IEnumerable<ClientPlan> clients)
    {
        var succeeded = true;
        foreach (var client in clients)
        {
            succeeded &= client.TryApply();
        }

        return succeeded;
    }

    private async Task ConfirmAsync()
    {
        if (!parsed.GetValue(Yes))
        {
            await Confirmation.ConfirmAsync("Continue?", "Nothing was changed.", "make these changes", cancellationToken);
        }
    }

    private async Task<(bool IsPeerBroken, bool IsSetupBroken)> DiagnoseAsync(ApiClient api)
    {
        Print.Lines("\nChecking the peer, and sending a test event through each hook:");
        var peer = await api.CallAsync(new NodeDiagnose(), cancellationToken);
        var diagnosis = await SetupDiagnosis.ExtendAsync(peer, data, isRunning: true, cancellationToken);
        DoctorCommand.PrintDiagnosis(diagnosis);

        var isPeerBroken = peer.Findings.Any(Findings.IsBroken);
        if (isPeerBroken)
        {
            Print.Lines("Setup continues despite the peer's problems above. Without internet access, teammates can join only from your own network.");
        }

        return (isPeerBroken, diagnosis.Findings.Except(peer.Findings).Any(Findings.IsBroken));
    }

    private async Task<int> RefreshAsync()
    {
        SavedVariables.Load(data);
        ReadUnattended(new Settings(data, isAutomatic: true));

        // A service that the user has disabled stays disabled. The installer's shell may lack the user's variables.
        var service = UserService.For(data);
        var isOutdated = File.Exists(service.DefinitionFile) && !service.IsCurrent && await UserService.TryRunAsync(service.Query, cancellationToken);
        await StopIfStaleAsync(isOutdated);
        if (isOutdated)
        {
            await RegisterAsync(service.WithInstalledVariables());
        }

        await BackgroundPeer.EnsureRunningAsync(data, cancellationToken);
        var areClientsApplied = TryApplyAll(ClientPlan.ForDetected(data).Where(client => client.IsConnected));
        Print.Lines("The peer is running this version.");
        var findings = (await SetupDiagnosis.AskPeerAsync(data, cancellationToken))?.Findings ?? [];
        Print.Notices(findings.Where(found => found.Part == SharingFindings.Repositories).Select(found => $"{found.Problem} {found.Remedy}"));
        return areClientsApplied ? 0 : 1;
    }

    private string? TakeTicket()
    {
        const string Variable = "HYPERSPACE_TICKET";
        var ticket = parsed.GetValue(Ticket) ?? (Terminal.GetVariable(Variable) is { Length: > 0 } value ? value : null);

        // The later steps of a CI job, including its agent, can read the environment that the peer inherits.
        Environment.SetEnvironmentVariable(Variable, null);
        if (ticket is not null && Tickets.Parse(ticket) is null)
        {
            throw CommandException.Usage($"{Tickets.Damaged} Nothing was changed.");
        }

        return ticket;
    }

    private static void CheckUnsavedVariables(Settings settings)
    {
        var unsaved = PeerSettings.All.Where(s => s.IsDeployment && settings[s].Source == s.Variable && settings[s].Text != settings.File.Get(s).Text);
        foreach (var setting in unsaved)
        {
            var problem = $"{setting.Variable} is not saved, so the peer would lack it after a reboot. To save it, run setup with {setting.Option}.";
            if (setting == PeerSettings.PasswordFile || setting == PeerSettings.Database)
            {
                throw CommandException.Usage(problem);
            }

            Print.Notices($"Warning: {problem}");
        }
    }

    private PeerOptions ReadUnattended(Settings settings)
    {
        if (settings.ReadDatabase()?.Cluster is not null)
        {
            throw CommandException.Usage("A cluster cannot run as a per-user service. Use 'hyperspace start'.");
        }

        if (settings.PasswordFile is null && IdentityStore.IsWalletEncrypted(data))
        {
            throw new CommandException($"The wallet is encrypted, so the peer cannot start unattended. Run setup with {PeerSettings.PasswordFile.Option}.");
        }

        return settings.Read().Options;
    }

    private List<string> DescribeChanges(PeerOptions options, UserService? service, List<ClientPlan> clients, bool isJoining)
    {
        var startup = service is null
            ? "Let your agents start the peer when needed: no service manager is available."
            : $"Start the peer at login as a {service.Title}: {service.DefinitionFile}";
        List<string?> changes = [$"Run a peer with its keys and data in {data}.", startup];
        changes.AddRange(clients.Select(client => client.Describe()).DefaultIfEmpty("Connect no coding agent, because none was found."));
        changes.AddRange(clients.Select(client => client.DescribePermissions()));
        if (SavedVariables.FindUnsaved(data) is [_, ..] names)
        {
            changes.Add($"Save {string.Join(", ", names)} for the peer in {SavedVariables.GetPath(data)}, which only you can read.");
        }

        changes.Add(isJoining ? "Join the ticket's circle." : "Create a circle, which is your team's private group, unless you are in one.");
        if (!parsed.GetValue(NoSkills) && options.SkillFolders.Installed is not [])
        {
            changes.Add($"Install the circle's approved skills (skip with --no-skills) in {string.Join(" and ", options.SkillFolders.Installed)}.");
        }

        if (!parsed.GetValue(NoImport))
        {
            changes.Add("Import your instruction files (skip with --no-import), after a preview. They stay private.");
        }

        return [.. changes.OfType<string>()];
    }

    private void PrintPlan(PeerOptions options, UserService? service, List<ClientPlan> clients, bool isJoining)
    {
        var changes = DescribeChanges(options, service, clients, isJoining);
        string[] shared =
        [
            $"The circle sees the name '{options.DisplayName}' (--name), and the lessons, runs and shared notes that your agents record in its repositories.",
            "Their work in other repositories stays private. 'hyperspace shared' lists everything that was sent.",
            options.Share switch
            {
                ShareMode.None => "Peers outside the circle receive no runs and no outlines of runs.",
                ShareMode.Outlines => "Other peers can receive outlines of runs, without your text. To prevent that, pass --share none.",
                _ => "Anyone can read the runs and lessons that belong to no circle, because of --share public.",
            },
            .. new NetworkNotice(data).Describe(options.JoinsNetwork ? options.Network : NetworkMode.Off),
            "The wallet is empty and no tool is public until you change that. Lessons need neither.",
        ];
        Print.Lines($"Setup will:\n  - {string.Join("\n  - ", changes)}\n\nSharing:\n  {string.Join("\n  ", shared)}");
        Print.Lines("\n'hyperspace uninstall' undoes the changes and keeps the data.\n");
    }

    private async Task StartAsync(UserService? service)
    {
        var settings = Settings.For(parsed);
        Print.Notices(settings.Warnings);
        var isServiceNew = service is not null && !await IsRegisteredAsync(service);
        await StopIfStaleAsync(isServiceNew || settings.HasUnsavedValues || SavedVariables.FindUnsaved(data).Count > 0);

        // The service starts without this command's options and variables.
        PrivateFiles.CreateDirectory(data);
        settings.SaveAll();
        SavedVariables.Save(data);
        Directory.CreateDirectory(Path.GetDirectoryName(UserService.SetupFile)!);
        await File.WriteAllTextAsync(UserService.SetupFile, data + "\n", cancellationToken);
        if (isServiceNew)
        {
            await RegisterAsync(service!);
        }

        await BackgroundPeer.EnsureRunningAsync(data, cancellationToken);
        Print.Lines("The peer is running.");
    }

    private async Task<bool> IsRegisteredAsync(UserService service)
    {
        if (!File.Exists(service.DefinitionFile))
        {
            return false;
        }

        var definition = await File.ReadAllTextAsync(service.DefinitionFile, cancellationToken);
        if (definition.TrimEnd() != service.Definition)
        {
            return false;
        }

        return await UserService.TryRunAsync(service.Query, cancellationToken);
    }

    private async Task RegisterAsync(UserService service)
    {
        if (await service.InstallAsync(cancellationToken) is { } error)
        {
            Print.Notices($"Cannot register the {service.Title} ({error}). Your agents start the peer when needed.");
        }
    }

    /// <summary>Stops a running peer whose configuration has changed or whose program is out of date.</summary>
    private async Task StopIfStaleAsync(bool isChanged)
    {
        if (DataDirectoryLock.IsHeld(data))
        {
            await BackgroundPeer.EnsureRunningAsync(data, cancellationToken);
            if (isChanged || await MayBeOutdatedAsync())
            {
                await BackgroundCommands.StopAsync(data, cancellationToken);
            }
        }
    }

    private async Task<bool> MayBeOutdatedAsync()
    {
        var diagnosis = await SetupDiagnosis.AskPeerAsync(data, cancellationToken);
        return diagnosis is null || diagnosis.Findings.Any(found => found.Part == PeerDiagnosis.Program);
    }

    private Task<Circle?> EnterCircleAsync(ApiClient api, string? ticket, PeerOptions options)
    {
        var skipsSkills = parsed.GetValue(NoSkills) || parsed.GetValue(AlwaysOn);
        var step = new CircleSetup(api, skipsSkills ? [] : options.SkillFolders.Installed, cancellationToken);
        if (ticket is null)
        {
            return step.CreateAsync(parsed.GetValue(CommonOptions.Circle));
        }

        return step.JoinAsync(ticket, isFromEnvironment: parsed.GetValue(Ticket) is null);
    }

    private async Task<int> SetUpServerAsync(string? ticket)
    {
        if (ticket is null)
        {
            throw CommandException.Usage("--always-on needs a TICKET. On a member, run: hyperspace circle invite NAME --device-of me");
        }

        var options = ReadUnattended(Settings.For(parsed));
        var service = UserService.For(data);
        Print.Lines($"Setup will run a peer as a {service.Title}, also while you are logged out, and store all of the circle's records in {data}.");
        Print.Notices(new NetworkNotice(data).Describe(options.JoinsNetwork ? options.Network : NetworkMode.Off));
        await ConfirmAsync();

        var hasManager = await UserService.TryRunAsync(service.Probe, cancellationToken);
        await StartAsync(hasManager ? service : null);
        using var api = ApiClient.ForDataDirectory(data);
        await EnterCircleAsync(api, ticket, options);
        var startsAtBoot =
            await UserService.TryRunAsync(service.Query, cancellationToken) && await UserService.TryRunAsync(["loginctl", "enable-linger"], cancellationToken);
        Print.Lines(
            startsAtBoot
                ? "Setup is complete. The peer starts with this machine."
                : "The peer is running, but will not start before you log in. Have this machine run 'hyperspace start' at boot, or use the Docker image."
        );
        return 0;
    }

    // A ticket contains the peer's addresses, and a new peer needs a moment to find a relay.
    private async Task WaitForRelayAsync(ApiClient api, bool expectsRelay)
    {
        for (var seconds = 0; seconds <= MaxRelayWaitSeconds; seconds++)
        {
            var info = await api.CallAsync(new NodeInfo(), cancellationToken);
            if (NetworkText.GetTicketWarning(info.Network, info.Listen) is not { } warning)
            {
                return;
            }

            if (!expectsRelay || seconds == MaxRelayWaitSeconds)
            {
                Print.Notices(warning);
                break;
            }

            if (seconds == 0)
            {
                Terminal.Out.Write("Looking for a relay, so that teammates on other networks can join.\n");
            }

            await Task.Delay(TimeSpan.FromSeconds(1), RealTime.Clock, cancellationToken);
        }
    }

    private async Task InviteAsync(ApiClient api, string circle, PeerOptions options, bool expectsRelay)
    {
        await WaitForRelayAsync(api, expectsRelay);

        // The teammate's peer would otherwise disclose more than this user chose to.
        var networkOption = options.Network == NetworkMode.Circles ? " --network circles" : "";
        var shareOption = options.Share == ShareMode.None ? " --share none" : "";
        var invitation = await api.CallAsync(new CircleInvite(circle), cancellationToken);
        Print.Lines("Send this command privately to a teammate. They join as soon as you are both online:");

        // The installer cannot change the PATH of the terminal in which it ran. A teammate may also have installed a package.
        var path = OperatingSystem.IsWindows() ? "" : "PATH=\"$PATH:$HOME/.local/bin\" ";
        Print.Verbatim($"\n  {path}hyperspace setup {invitation.Ticket}{networkOption}{shareOption}\n");
        Print.Lines("If a recovery key is shown above, move it to a password manager now.");
        Print.Lines($"The ticket admits one machine within 24 hours. For another ticket, run: hyperspace circle invite {circle}");
    }

    private Task<int> InvokeAsync(params string[] arguments) =>
        ((CommandRoot)parsed.RootCommandResult.Command)
            .Load(arguments[0])
            .Parse([.. arguments, "--data", data])
            .InvokeAsync(new() { ProcessTerminationTimeout = null }, cancellationToken);
}
