using System.Buffers;
using System.CommandLine;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Sets, lists and removes the secrets that units name in <c>Credential=</c>. This command is an addition of coreutil.</summary>
internal static class SecretCommand
{
    private static readonly SearchValues<byte> _nameLetters = SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"u8);

    public static Command Create(FleetctlSession session) => new("secret", "Set, list and remove secrets and config files for units")
    {
        CreateSet(session),
        ListCommand.Create(
            session, "list", "List the secrets and the units that use them", "secret,version,time,units", fieldOfAll: null,
            message => $"Error listing secrets: {message}", ListAsync),
        SecretDeployCommand.Create(session),
        CreateRemove(session),
    };

    private static Command CreateSet(FleetctlSession session)
    {
        var words = new Argument<string[]>("NAME [FILE] [NAME FILE]...") { Arity = ArgumentArity.ZeroOrMore };
        var options = new DeployOptions();
        var command = new Command("set", "Set secrets from files or standard input, and deploy them to their units") { words };
        options.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => SetAsync(api, session.Context, parsed.GetRequiredValue(words), options.Read(parsed), cancel),
            message => $"Error setting the secret: {message}",
            cancel));
        return command;
    }

    private static Command CreateRemove(FleetctlSession session)
    {
        var names = new Argument<string[]>("NAME...") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("rm", "Remove secrets that no unit uses") { names };
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RemoveAsync(api, session.Context, parsed.GetRequiredValue(names), cancel),
            message => $"Error removing the secret: {message}",
            cancel));
        return command;
    }

    private static async Task<int> SetAsync(
        IFleetApi api, AppletContext context, string[] words, DeployRequest request, CancellationToken cancel)
    {
        string[][] pairs = words is [var only] ? [[only, "-"]] : [.. words.Chunk(2)];
        if (WhyBadWords(pairs) is { } usage)
        {
            context.Error.WriteLine(usage);
            return ExitCode.Usage;
        }

        var values = new Dictionary<string, byte[]>(StringComparer.Ordinal);
        foreach (string[] pair in pairs)
        {
            string place = values.Count == 0 ? "the second argument" : $"argument {2 * (values.Count + 1)}";
            values[pair[0]] = await ReadValueAsync(context, pair[1], place, cancel);
            if (values[pair[0]] is [.. var line, (byte)'\n'] && !line.Contains((byte)'\n') && !IsAssignment(line))
            {
                context.Error.Note(
                    $"the line break at the end is a part of the value of {pair[0]}, except in a variable. 'printf %s' writes none.");
            }

            if (FindNotesOnVariables(pair[0], values[pair[0]]) is [var firstNote, ..])
            {
                context.Error.Note(firstNote);
            }

            if (HasVariableInOtherEncoding(values[pair[0]]))
            {
                context.Error.Note($"a line NAME=VALUE of {pair[0]} is not UTF-8, so as a variable it loses characters. Save it as UTF-8.");
            }
        }

        if (request.IsDryRun)
        {
            await CheckValuesAsync(api, context, new(values, request.Pace, IsDryRun: true), cancel);
            await TellUsersAsync(context, values.Keys, await api.Secrets.ListSecretsAsync(cancel));
            return ExitCode.Success;
        }

        string[] failed = await DeployAsync(api, context, values, request, cancel);
        var secrets = failed.Length == 0 ? [] : await api.Secrets.ListSecretsAsync(cancel);
        foreach (string name in values.Keys)
        {
            bool hasValue = secrets.Any(secret => secret.Name == name && secret.Version is not null);
            if (failed.Contains(name))
            {
                context.Error.WriteLine($"Secret {name} {(hasValue ? "keeps its old value" : "is not set")}.");
            }
            else
            {
                context.Out.WriteLine($"Secret {name} is set.");
            }
        }

        context.Error.Note(SecretDeployCommand.DescribeStale(secrets));

        return failed.Length == 0 ? ExitCode.Success : ExitCode.Failure;
    }

    /// <summary>Invalid lines get no note, because a secret need not be a file of variables.</summary>
    private static List<string> FindNotesOnVariables(string secret, byte[] value)
    {
        var notes = new List<string>();
        _ = EnvironmentText.ParseFile(TextFile.Decode(value, secret).Text, note: Add).ToList();
        return notes;

        void Add(int line, string note) => notes.Add($"in line {line} of {secret} {note}.");
    }

    /// <summary>The machines do not refuse such a file, because a stored unit may run with one.</summary>
    private static bool HasVariableInOtherEncoding(byte[] value)
    {
        foreach (var line in value.AsSpan().Split((byte)'\n'))
        {
            if (!Utf8.IsValid(value.AsSpan(line)) && IsAssignment(value.AsSpan(line)))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The messages do not repeat a wrong word, because it may be the value.</summary>
    private static string? WhyBadWords(string[][] pairs)
    {
        if (pairs.Length == 0 || !pairs.All(pair => pair.Length == 2 && SecretVersion.IsName(pair[0])))
        {
            return $"Give {SecretVersion.FormOfName}, and a file unless the value is on standard input\n"
                + "For several secrets, give a file after each name";
        }

        if (pairs.DistinctBy(pair => pair[0]).Count() < pairs.Length)
        {
            return "Give each secret only once";
        }

        return pairs.Count(pair => pair[1] == "-") > 1 ? "Only one value can come from standard input" : null;
    }

    private static async Task CheckValuesAsync(IFleetApi api, AppletContext context, SecretsRequest trial, CancellationToken cancel)
    {
        try
        {
            context.Error.Note((await api.Secrets.SetSecretsAsync(trial, cancel)).AdmissionNotes);
        }
        catch (FleetApiException refused) when (refused.Code != ErrorCode.SecretInvalid)
        {
            // The list of users needs neither the key nor the right to write.
            context.Error.Note($"without --dry-run this would fail at present: {refused.Message}");
        }
    }

    private static async Task TellUsersAsync(AppletContext context, IEnumerable<string> names, SecretEntry[] secrets)
    {
        foreach (string name in names)
        {
            var users = Array.Find(secrets, secret => secret.Name == name)?.Units ?? [];
            await context.Out.WriteLineAsync($"A new value of {name} would reach: {(users.IsEmpty ? "no unit" : string.Join(' ', users))}");
        }
    }

    /// <summary>Returns the names of the secrets that keep their old values, because their deployment has failed.</summary>
    private static async Task<string[]> DeployAsync(
        IFleetApi api, AppletContext context, Dictionary<string, byte[]> values, DeployRequest request, CancellationToken cancel)
    {
        var run = new DeployRun(api, context) { IsQuietIfIdle = true };
        if (await OperationFollower.IsOfferedAsync(api, cancel))
        {
            var change = new SecretsRequest(values, request.Pace, request.IsSurge);
            var deployment = await new WaitingLine(api, context).SendAsync(() => api.Secrets.SetSecretsAsync(change, cancel), cancel);
            bool isDone = await run.ShowAsync(deployment, request, cancel) == ExitCode.Success;
            if (deployment.Plan.Steps.IsEmpty && deployment.Plan.AllSecrets.Any(secret => secret.From != secret.To))
            {
                context.Error.Note("no unit changes, so this is no deployment that 'fleetctl rollback' could undo.");
            }

            var planned = deployment.Plan.AllSecrets.Select(secret => secret.To).Concat(deployment.Plan.NewSecrets ?? []);
            return isDone ? [] : [.. planned.Select(secret => secret.Name)];
        }

        if (values.ToArray() is not [var (name, value)])
        {
            throw new FleetApiException("several values need an engine, and coreutil's fleetd on all machines: set one at a time");
        }

        var receipt = await api.Secrets.StoreSecretAsync(name, new(value), cancel);
        return receipt.IsFirst || await run.RunAsync(request with { Secret = receipt.Version }, cancel) == ExitCode.Success ? [] : [name];
    }

    /// <param name="place">Names the path in a message.</param>
    private static async Task<byte[]> ReadValueAsync(AppletContext context, string path, string place, CancellationToken cancel)
    {
        if (path == "-" && context.IsInputTerminal)
        {
            context.Error.WriteLine("Type the value, and end it with Ctrl-D.");
        }

        byte[] value;
        try
        {
            value = path == "-"
                ? await InputBytes.ReadAsync(context.OpenBytes().Input, "standard input", SecretKey.LargestValue, cancel)
                : InputBytes.Read(path, SecretKey.LargestValue);
        }
        catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new FleetApiException($"{place} is no file", missing) { Advice = "Give a value on standard input, or in a file." };
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new FleetApiException(unreadable.Reason(), unreadable);
        }

        // A command that fails in front of a pipe gives no input, which must not replace a password.
        if (value.Length == 0 && (path == "-" || (path != "/dev/null" && FileKinds.Of(path) != FileKind.Regular)))
        {
            string source = path == "-" ? "standard input" : $"the pipe in {place}";
            throw new FleetApiException($"{source} is empty") { Advice = "For an empty value, give the file /dev/null." };
        }

        return value;
    }

    private static async Task<int> ListAsync(IFleetApi api, AppletContext context, ListCommand.Request request, CancellationToken cancel)
    {
        var columns = new Dictionary<string, Func<SecretEntry, string>>
        {
            ["secret"] = secret => secret.Name,
            ["version"] = secret =>
                request.IsFull ? ListCommand.OrDash(secret.Version) : DeployRun.ShortHash(secret.Version?.Split('-')[^1]),
            ["time"] = secret => ListCommand.TimeText(secret.Time),
            ["units"] = secret =>
                ListCommand.OrDash(string.Join(',', request.IsFull ? secret.Units : secret.Units.Select(Instance.ServiceOf).Distinct())),
        };
        var values = new Dictionary<string, Func<SecretEntry, JsonNode?>>
        {
            ["units"] = secret => new JsonArray([.. secret.Units.Select(ListCommand.OrNull)]),
        };
        var secrets = await api.Secrets.ListSecretsAsync(cancel);
        context.Error.Note(SecretDeployCommand.DescribeStale(secrets));
        return await ListCommand.PrintAsync(context, request, columns, secrets, cancel, values);
    }

    private static async Task<int> RemoveAsync(IFleetApi api, AppletContext context, string[] names, CancellationToken cancel)
    {
        if (names.Length == 0)
        {
            context.Error.WriteLine("No secrets given");
            return ExitCode.Usage;
        }

        foreach (string name in names)
        {
            await new WaitingLine(api, context).SendAsync(() => api.Secrets.RemoveSecretAsync(name, cancel), cancel);
            context.Out.WriteLine($"Removed secret {name}");
        }

        return ExitCode.Success;
    }

    /// <summary>True for NAME=VALUE, whose line break is harmless. A password in Base64 has "=" only at its end.</summary>
    private static bool IsAssignment(ReadOnlySpan<byte> line)
    {
        int nameLength = line.IndexOfAnyExcept(_nameLetters);
        return nameLength > 0 && line[nameLength..] is [(byte)'=', not (byte)'=', ..];
    }
}
