using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Supplies;

namespace Coreutil.Applets.Fleetctl.Commands;

/// <summary>Sets, lists and removes the secrets that units name in <c>Credential=</c>. This command is an addition of coreutil.</summary>
internal static class SecretCommand
{
    public static Command Create(FleetctlSession session) => new("secret", "Set, list and remove secrets and config files for units")
    {
        CreateSet(session),
        ListCommand.Create(
            session, "list", "List the secrets and the units that use them", "secret,version,time,units", fieldOfAll: null,
            message => $"Error listing secrets: {message}", ListAsync),
        CreateRemove(session),
    };

    private static Command CreateSet(FleetctlSession session)
    {
        var words = new Argument<string[]>("NAME [FILE]") { Arity = ArgumentArity.ZeroOrMore };
        var options = new DeployOptions();
        var command = new Command("set", "Set a secret from a file or standard input, and deploy it to its units") { words };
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
            api => RemoveAsync(api.Secrets, session.Context, parsed.GetRequiredValue(names), cancel),
            message => $"Error removing the secret: {message}",
            cancel));
        return command;
    }

    private static async Task<int> SetAsync(
        IFleetApi api, AppletContext context, string[] words, DeployRequest request, CancellationToken cancel)
    {
        // The messages do not repeat a wrong word, because it may be the value.
        if (words is not ([_] or [_, _]) || !SecretVersion.IsName(words[0]))
        {
            await context.Error.WriteLineAsync($"Give {SecretVersion.FormOfName}, and a file unless the value is on standard input");
            return ExitCode.Usage;
        }

        string name = words[0];
        byte[] value = await ReadValueAsync(context, words.ElementAtOrDefault(1) ?? "-", cancel);
        if (request.IsDryRun)
        {
            var users = Array.Find(await api.Secrets.ListSecretsAsync(cancel), secret => secret.Name == name)?.Units ?? [];
            await context.Out.WriteLineAsync($"A new value of {name} would reach: {(users.IsEmpty ? "no unit" : string.Join(' ', users))}");
            return ExitCode.Success;
        }

        var receipt = await api.Secrets.StoreSecretAsync(name, new(value), cancel);
        var run = new DeployRun(api.Operations, context) { IsQuietIfIdle = true };
        if (!receipt.IsFirst && await run.RunAsync(request with { Secret = receipt.Version }, cancel) is not ExitCode.Success and var code)
        {
            await context.Error.WriteLineAsync($"Secret {name} keeps its old value.");
            return code;
        }

        await context.Out.WriteLineAsync($"Secret {name} is set.");
        return ExitCode.Success;
    }

    private static async Task<byte[]> ReadValueAsync(AppletContext context, string path, CancellationToken cancel)
    {
        if (path == "-" && context.IsInputTerminal)
        {
            await context.Error.WriteLineAsync("Type the value, and end it with Ctrl-D.");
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
            throw new FleetApiException("the second argument is no file", missing) { Advice = "Give a value on standard input." };
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new FleetApiException(unreadable.Reason(), unreadable);
        }

        // A command that fails in front of a pipe gives no input, which must not replace a password.
        if (value.Length == 0 && path == "-")
        {
            throw new FleetApiException("standard input is empty") { Advice = "For an empty value, give the file /dev/null." };
        }

        if (value.Length > 0 && Array.IndexOf(value, (byte)'\n') == value.Length - 1)
        {
            await context.Error.WriteLineAsync("Note: the line break at the end is a part of the value. 'printf %s' writes none.");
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
            ["time"] = secret => ListMachinesCommand.TimeText(secret.Time),
            ["units"] = secret =>
                ListCommand.OrDash(string.Join(',', request.IsFull ? secret.Units : secret.Units.Select(Instance.ServiceOf).Distinct())),
        };
        var values = new Dictionary<string, Func<SecretEntry, JsonNode?>>
        {
            ["units"] = secret => new JsonArray([.. secret.Units.Select(ListCommand.OrNull)]),
        };
        return await ListCommand.PrintAsync(context, request, columns, await api.Secrets.ListSecretsAsync(cancel), cancel, values);
    }

    private static async Task<int> RemoveAsync(ISecretsApi secrets, AppletContext context, string[] names, CancellationToken cancel)
    {
        if (names.Length == 0)
        {
            await context.Error.WriteLineAsync("No secrets given");
            return ExitCode.Usage;
        }

        foreach (string name in names)
        {
            await secrets.RemoveSecretAsync(name, cancel);
            await context.Out.WriteLineAsync($"Removed secret {name}");
        }

        return ExitCode.Success;
    }
}
