using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Shared.Users;

/// <summary>Spells the user's command lines, with random options.</summary>
internal sealed class UserOrders(IUserCluster cluster, SeededRandom random)
{
    private const string Timeout = "--timeout 30s";
    private const string Pace = $"--wait 1s {Timeout}";

    /// <summary>The commands of fleet 1.0 wait without a limit for a unit that fits no machine.</summary>
    private static readonly TimeSpan _longestWait = TimeSpan.FromSeconds(30);

    private int _values;

    public static Order Deploy(AppFiles app, string options)
    {
        // Without --app, a directory does not stand for its containers.
        string paths = options.Has("--app") ? app.Folder : string.Join(' ', app.Files.Select(file => Path.Combine(app.Folder, file.Name)));
        return new("deploy", $"{Pace} {options} {paths}") { App = app.Name, Files = app.Files };
    }

    public static Order DeployAlone(AppFiles app, UserFile file, string path) =>
        new("deploy", $"{Pace} --app {app.Name} {path}") { App = app.Name, Files = [file] };

    public static Order RestartAll(AppFiles app) => new("restart", $"{Pace} --app {app.Name}") { App = app.Name };

    public static Order DestroyAll(AppFiles app, Sight sight) => new("destroy", $"--app {app.Name}")
    {
        App = app.Name,
        Units = [.. sight.Units.Where(unit => unit.Owner == app.Name).Select(unit => unit.Name)],
    };

    public string Maybe(int percent, string option) => random.Chance(percent) ? option : "";

    public Order Rollback(AppFiles app) => new("rollback", $"{Pace} --app {app.Name} {Maybe(40, "--prune")}") { App = app.Name };

    public Order For(string verb, ListedUnit unit, string options = "") => new(verb, $"{NameOf(unit)} {options}")
    {
        App = unit.Tag.App,
        Units = [unit.Name],
        Interrupt = options.Has(Timeout) ? null : _longestWait,
    };

    public Order Restart(ListedUnit unit) => For("restart", unit, $"--max-unavailable 3 {Pace}");

    public Order SettleJob(ListedUnit job) => random.Chance(50) ? Restart(job) : For("mark-done", job);

    public Order AnyFor(ListedUnit unit) => random.Of("start", "start", "stop", "load", "unload", "destroy", "restart", "run") switch
    {
        "restart" when unit.Tag.Role == Role.Job => SettleJob(unit),
        "restart" => Restart(unit),
        "run" when unit.Tag.Role == Role.Trigger => For("stop", unit),
        var verb => For(verb, unit),
    };

    /// <summary>Gives one file to a command of fleet 1.0, often without <c>--app</c>.</summary>
    public Order FromFile(AppFiles app, Sight sight)
    {
        string file = random.Of<UserFile>(app.Files).Name.Replace("@", "@1", StringComparison.Ordinal);
        string name = file.Replace(".container", ".service", StringComparison.Ordinal);
        string options = random.Of("", "--replace", $"--app {app.Name}");
        bool isAdopted = sight.Units.Any(unit => unit.Owner == app.Name && unit.Stem == name.Split('@', '.')[0]);
        return new(random.Of("submit", "load", "start"), $"{options} {Path.Combine(app.Folder, file)}")
        {
            App = app.Name,
            Units = [options.Has("--app") && !isAdopted ? $"{app.Name}-{name}" : name],
            Interrupt = _longestWait,
        };
    }

    /// <summary>The user does not wait for the end of a job, so the next command meets it in mid-run.</summary>
    public Order AddInstance(ListedUnit template)
    {
        var instance = template with { Name = $"{template.Stem}@{random.Next(1, 4)}.service" };
        return For("start", instance) with { Interrupt = template.Tag.Role == Role.Job ? TimeSpan.FromSeconds(4) : _longestWait };
    }

    public Order Scale(ListedUnit template)
    {
        int count = random.Next(4);
        return For("scale", template, $"{count}") with { Count = count };
    }

    public Order ChooseData(ListedUnit unit, Sight sight)
    {
        var used = sight.Starts.Where(start => start.Unit == unit.Name).Select(start => start.Machine);
        string machine = random.Of<string>([.. used, random.Of<string>([.. cluster.Machines])]);
        return random.Next(5) switch
        {
            0 => For("data use", unit, "--empty"),
            1 => For("data forget", unit),
            _ => For("data use", unit, machine) with { Machine = machine },
        };
    }

    public Order Drain(string machine) => new("drain", $"{Timeout} {Maybe(15, "--surge")} {machine}") { Machine = machine };

    public Order ForMachines(Sight sight) =>
        sight.Drained.IsEmpty && random.Chance(50) ? Drain(random.Of<string>([.. cluster.Machines])) : new("rebalance", Timeout);

    public Order SetAllSecrets()
    {
        string[] names = ["shop-key", "blog-key", AppDesign.SharedSecret, .. Enumerable.Range(1, 6).Select(number => $"batch-{number}")];
        string path = WriteValue().Path;
        return new("secret set", string.Join(' ', names.Select(name => $"{name} {path}").Append(SetUsers("bob:first").Arguments)));
    }

    public Order SetUsers(string secondUser)
    {
        string path = Path.Combine(cluster.Folder, AppDesign.UsersSecret);
        File.WriteAllText(path, $"{AppDesign.Login}\n{secondUser}\n");
        return new("secret set", $"{AppDesign.UsersSecret} {path}") { Secret = (AppDesign.UsersSecret, "") };
    }

    public Order SetSecret(string name)
    {
        var (path, value) = WriteValue();
        return new("secret set", $"{Pace} {name} {path}") { Secret = (name, value) };
    }

    public static Order DeploySecret((string Name, string Value) secret) =>
        new("secret deploy", $"{Pace} {secret.Name}") { Secret = secret };

    /// <summary>The content suits a file, a variable, and a file of variables.</summary>
    private (string Path, string Value) WriteValue()
    {
        string value = $"value{++_values:00}";
        string path = Path.Combine(cluster.Folder, value);
        File.WriteAllText(path, $"KEY={value}");
        return (path, value);
    }

    private string NameOf(ListedUnit unit) => unit.Owner is { } app && random.Chance(50)
        ? $"--app {app} {unit.Name.Replace($"{app}-", "", StringComparison.Ordinal)}"
        : unit.Name;
}
