using System.Collections.Concurrent;

namespace Coreutil.Tests.Shared.Users;

/// <summary>Carries out the user's orders, keeps the transcript, and runs the checks after each order.</summary>
internal sealed class UserSession(IUserCluster cluster)
{
    private const int Usage = 2;
    public const int Interrupted = 130;
    private const int SettleSeconds = 90;
    private static readonly TimeSpan _commandTimeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan _heldTimeout = TimeSpan.FromMinutes(3);
    private readonly DataCheck _data = new();
    private readonly CommandCheck _commands = new();
    private readonly ResultCheck _results = new();
    private readonly GuestCheck _guest = new();
    private readonly ConcurrentQueue<string> _transcript = [];

    public Sight Sight { get; private set; } = new([], [], Off: null, Drained: []);

    public List<Step> Steps { get; } = [];

    public List<string> Faults { get; } = [];

    /// <summary>The order whose operation stays under way until somebody aborts it, or null.</summary>
    public Order? Held { get; set; }

    public string Transcript => string.Join('\n', _transcript);

    public void Note(string line) => _transcript.Enqueue(line.Replace($"{cluster.Folder}/", "", StringComparison.Ordinal));

    public void Write(AppFiles app)
    {
        foreach (var file in app.Write())
        {
            var lines = file.Text.Split('\n').Where(line => line.Has("=") && !line.Has("Exec") && !line.Has("Image="));
            string instances = file.Instances == 0 ? "" : $" Instances={file.Instances}";
            Note($"# {file.Name} v{file.Tag.Version} ({file.Tag.Behaviour}): {string.Join(' ', lines)}{instances}");
        }

        Note($"# {app.Name} has {string.Join(' ', app.Files.Select(file => file.Name))}");
    }

    public void Fail(string fault)
    {
        Faults.Add(fault);
        Note($"FAILED {fault}");
    }

    /// <summary>Types a command, and checks nothing but that it is understood and ends. The next step answers for its effects.</summary>
    public async Task<(int Exit, string Output)> TypeAsync(Order order)
    {
        Note($"$ fleetctl {order}");
        var timeout = order.Interrupt ?? (Held is null ? _commandTimeout : _heldTimeout);
        var (exit, output) = await cluster.FleetctlAsync($"{order}", timeout, order.Sleep);
        Note($"    {output.ReplaceLineEndings("\n    ")}[{exit}]");
        lock (_data)
        {
            _data.Read(output, Sight);
        }

        if (_guest.Judge(order, exit, output, Sight) is { } harm)
        {
            Fail(harm);
        }

        if (Held is not null && WaitCheck.Judge(order, output, Held) is { } needless)
        {
            Fail(needless);
        }

        bool mayGiveUp = order.Interrupt is not null || (Held is not null && WaitCheck.HasWaited(output));
        if (exit == Usage || (exit == Interrupted && !mayGiveUp))
        {
            Fail($"ends: '{order}' exits with {exit}");
        }

        return (exit, output);
    }

    /// <param name="victim">A machine that loses its power while the command runs.</param>
    public async Task<Step> RunAsync(Order order, (string Machine, TimeSpan Delay)? victim = null)
    {
        var before = Sight;
        var command = TypeAsync(order);
        if (victim is var (machine, delay))
        {
            await Task.WhenAny(command, cluster.PauseAsync(delay));
            await SwitchOffAsync(machine);
        }

        // A deployment that only removes units cannot be aborted. Its removals belong to this step, and not to the next user's.
        if ((await command).Output.Has("is removing units"))
        {
            await cluster.PauseAsync(TimeSpan.FromSeconds(30));
        }

        // These commands do not wait for the units that they release, whose starts belong to this step too.
        if (order.Verb is "undrain" or "data abort")
        {
            await cluster.PauseAsync(TimeSpan.FromSeconds(10));
        }

        var step = await AwaitAsync(order, command, before);
        return await CheckAsync(step, [.. _results.Judge(step)]);
    }

    /// <summary>Repeats a deployment that was refused for the data that it leaves, with the advised options.</summary>
    public async Task<Step> AbandonAsync(Step refused)
    {
        if (FindOptions(refused) is not { } options)
        {
            return refused;
        }

        var step = await RunAsync(refused.Order with { Arguments = $"{refused.Order.Arguments} {options}" });
        if (FindOptions(step) is not null)
        {
            Fail($"advice: '{options}' is not enough");
        }

        return step;

        static string? FindOptions(Step step) => step.Output.Split("stays on its machine, add ") is [_, var rest] ? rest.Trim() : null;
    }

    /// <summary>Two users type their orders, the second one after the delay. All checks but that of the results see them as one.</summary>
    public async Task RunTogetherAsync(Order first, TimeSpan delay, Func<Order> chooseSecond)
    {
        var before = Sight;
        var ended = new List<(Step Step, string[] Faults)>();
        var running = RunOneAsync(first);
        await cluster.PauseAsync(delay);
        Note($"# after {delay.TotalSeconds} s, the other user:");
        await Task.WhenAll(running, RunOneAsync(chooseSecond()));
        var (early, late) = (ended[0].Step, ended[1].Step);
        string?[] waits = [WaitCheck.Judge(early.Order, early.Output, late.Order), WaitCheck.Judge(late.Order, late.Output, early.Order)];
        List<string> faults = [.. waits.OfType<string>()];

        // Two commands for the same units may undo each other's result, unless the later one has waited for its turn.
        bool areApart = early.Order.App is not null && late.Order.App is not null && early.Order.App != late.Order.App;
        faults.AddRange(areApart && early.Exit == 0 ? ended[0].Faults : []);
        faults.AddRange((areApart || WaitCheck.HasWaited(late.Output)) && late.Exit == 0 ? ended[1].Faults : []);
        faults.AddRange(first.Sleep is null ? [] : FindUndone(first, early, late));
        await CheckAsync(late with { Other = early }, faults);

        async Task RunOneAsync(Order order)
        {
            var step = await AwaitAsync(order, TypeAsync(order), before);
            lock (ended)
            {
                ended.Add((step, [.. _results.Judge(step)]));
            }
        }
    }

    /// <summary>The result of the later command must still hold when the sleeping one has ended.</summary>
    private IEnumerable<string> FindUndone(Order sleeping, Step early, Step late)
    {
        var later = ReferenceEquals(early.Order, sleeping) ? late : early;
        return later.Exit == 0 ? _results.Judge(later with { After = late.After }).Select(fault => $"undone: {fault}") : [];
    }

    private async Task<Step> AwaitAsync(Order order, Task<(int Exit, string Output)> command, Sight before)
    {
        var (exit, output) = await command;
        if (order.Verb == "drain")
        {
            Sight = Sight with { Drained = Sight.Drained.Add(order.Machine!) };
        }
        else if (order.Verb == "undrain" && exit == 0)
        {
            var waiting = Sight.Running.Where(start => start.Machine == order.Machine && Sight.Drained.Contains(start.Machine));
            Sight = Sight with { Undrained = Sight.Undrained.Union(waiting.Select(start => start.Serial)) };
            Sight = Sight with { Drained = Sight.Drained.Remove(order.Machine!) };
        }

        return new(order, exit, output, before, await LookAsync());
    }

    public async Task CutPowerAsync(string machine, TimeSpan pause)
    {
        var before = Sight;
        await SwitchOffAsync(machine);
        Note($"# {pause.TotalSeconds} s pass");
        await cluster.PauseAsync(pause);
        await CheckAsync(new(new("power off", machine), 0, "", before, await LookAsync()), []);
    }

    public async Task BootAsync()
    {
        if (Sight is { Off: { } machine } before)
        {
            Note($"# {machine} boots");
            await cluster.BootAsync(machine);
            Sight = Sight with { Off = null };
            await CheckAsync(new(new("boot", machine), 0, "", before, await LookAsync()), []);
        }
    }

    private async Task SwitchOffAsync(string machine)
    {
        Note($"# {machine} loses its power");
        await cluster.CutPowerAsync(machine);
        Sight = Sight with { Off = machine };
    }

    private async Task<Sight> LookAsync()
    {
        var units = Array.FindAll(await cluster.ListUnitsAsync(), unit => !PreviewUser.Owns(unit.Name));
        lock (_data)
        {
            return Sight = Sight with { Units = units, Starts = Array.ConvertAll(cluster.ListStarts(), HideIfOfPreview) };
        }

        // The start keeps its number, by which the checks find a visitor or data that it has taken.
        static ProgramStart HideIfOfPreview(ProgramStart start) => PreviewUser.Owns(start.Unit)
            ? start with { Tag = new(PreviewUser.App, Role.Daemon, Behaviour.Good, ""), Data = "", State = ProgramState.Ended }
            : start;
    }

    private async Task<Step> CheckAsync(Step step, List<string> faults)
    {
        faults.AddRange(await SettleAsync());
        step = step with { After = Sight };
        _results.ForgetEndedStates(Sight);
        Array.ForEach(step.Started, start => Note($"  > {start}"));

        // No command can warn of a start that it has not caused, so the user then looks at the overview.
        if (step.Started.Any(start => start.Data.Length > 0 && start.Tag.App != step.Order.App))
        {
            await TypeAsync(new("status", ""));
        }

        faults.AddRange([.. _data.Judge(step), .. _commands.Judge(step), .. NeighbourCheck.Judge(step)]);
        faults.Distinct().ToList().ForEach(Fail);
        Steps.Add(step);
        return step;
    }

    /// <summary>Waits for the machines and the ingress, which follow with a delay. Returns what is still wrong then.</summary>
    private async Task<List<string>> SettleAsync()
    {
        for (int seconds = 1; ; seconds++)
        {
            await cluster.PauseAsync(TimeSpan.FromSeconds(1));
            List<string> faults = [.. ResultCheck.FindUnsettled(await LookAsync()), .. await EndpointCheck.JudgeAsync(cluster, Sight)];
            if (faults.Count == 0 || seconds == SettleSeconds)
            {
                return faults;
            }
        }
    }
}
