using System.CommandLine;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Tokens;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleetctl.Lists;

namespace Coreutil.Applets.Membership;

/// <summary>Manages the tokens with which workers join unattended.</summary>
/// <param name="findProgram">Returns the command for a new machine, without <c>--join</c>.</param>
internal sealed class TokenCommand(
    AppletContext context, string applet, Func<ParseResult, ClusterPlace> findPlace, Func<ParseResult, string> findProgram)
{
    private static readonly TimeSpan _shortestLife = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _longestLife = TimeSpan.FromDays(365);

    private readonly OutputOption _output = new();
    private readonly Argument<string> _id = new("ID") { Description = "the ID that 'token list' shows" };
    private readonly Option<string> _life = new("--ttl") { Description = "how long the token is valid", DefaultValueFactory = _ => "24h" };
    private readonly Option<bool> _allowsRoot =
        new("--allow-root") { Description = "with an external etcd: accept that the holder can become root on all machines" };

    private readonly Option<string> _metadata =
        new("--metadata") { Description = "the metadata of its workers, which they cannot change: k=v,k=v", DefaultValueFactory = _ => "" };

    private readonly Option<string[]> _apps = new("--app")
    {
        Description = "an application whose secrets, uploads and data its workers may get. Repeat it, or use * in a name",
        DefaultValueFactory = _ => [],
    };

    private delegate Task<string> Work(ParseResult parsed, ClusterPlace place, ClusterStore store, CancellationToken cancel);

    public Command Create() => new("token", "manage reusable tokens, which admit only workers")
    {
        With(CreateAsync, new("create", "print a command that lets any number of workers join") { _life, _apps, _metadata, _allowsRoot }),
        With(ListAsync, new("list", "list the valid tokens")),
        With(RevokeAsync, new("revoke", "end a token; the workers that it has admitted stay") { _id }),
    };

    private Command With(Work work, Command command)
    {
        _output.AddTo(command);
        command.SetAction((parsed, cancel) => ClusterCommand.TryAsync(context, applet, () => RunAsync(parsed, cancel), cancel));
        return command;

        async Task RunAsync(ParseResult parsed, CancellationToken cancel)
        {
            var place = findPlace(parsed);
            using var store = new ClusterStore(place.Files, place.StoreSocket, context.Time);
            context.Out.Write(await work(parsed, place, store, cancel));
        }
    }

    private async Task<string> CreateAsync(ParseResult parsed, ClusterPlace place, ClusterStore store, CancellationToken cancel)
    {
        if (!GoDuration.TryParse(parsed.GetRequiredValue(_life), out var life) || life < _shortestLife || life > _longestLife)
        {
            throw new WrongOptionException($"--ttl takes a time from 1m to {_longestLife.TotalHours}h, such as 720h for 30 days");
        }

        var grant = ReadGrant(parsed);
        var tokens = new WorkerTokens(place, store, context.Time);
        var (stored, token, addresses) = await tokens.CreateAsync(life, grant, parsed.GetValue(_allowsRoot), cancel);
        string command = $"{JoinToken.Variable}={token} {findProgram(parsed)} --join {addresses}";
        context.Error.WriteLine(
            $"The token {stored.Id} admits workers until {JsonOutput.Show(stored.Expires)}. Keep it secret. It is shown only now.");
        context.Error.WriteLine(grant.Apps.Length == 0
            ? "Its workers get no unit that is sticky, or has a secret or an upload. For those, create a token with --app NAME."
            : $"Its workers may get the secrets, uploads and data of {grant.Apps}.");
        return !_output.IsJson(parsed) ? $"{command}\n" : JsonOutput.OfObject(json =>
        {
            json.WriteString("id", stored.Id);
            JsonOutput.WriteJoin(json, command, stored.Expires);
        });
    }

    private WorkerGrant ReadGrant(ParseResult parsed)
    {
        string metadata = parsed.GetRequiredValue(_metadata);
        if (metadata.Length > 0 && !metadata.Split(',').All(pair => pair.Split('=', 2) is [not "", not ""]))
        {
            throw new WrongOptionException("--metadata takes pairs with commas between them, such as role=web,zone=a");
        }

        string[] apps = [.. parsed.GetRequiredValue(_apps).SelectMany(list => list.Split(','))];
        if (Array.Find(apps, app => AppName.WhyBad(app.Replace('*', 'a')) is not null) is { } bad)
        {
            throw new WrongOptionException($"--app takes the name of an application, in which * stands for any text, and not '{bad}'");
        }

        return new(metadata, string.Join(',', apps));
    }

    private async Task<string> ListAsync(ParseResult parsed, ClusterPlace place, ClusterStore store, CancellationToken cancel)
    {
        var roster = await store.Roster.ReadAsync(cancel);
        var tokens = roster.TokensAt(context.Time.GetUtcNow());
        if (!_output.IsJson(parsed))
        {
            string[][] rows = [["ID", "EXPIRES", "MEMBERS", "APPS", "METADATA"], .. tokens.Select(RowOf)];
            return context.OutTerminal?.Table(rows, hasHeading: true) ?? ColumnWriter.Format(rows);
        }

        return JsonOutput.OfList(tokens, (json, token) =>
        {
            json.WriteString("id", token.Id);
            json.WriteString("expires", JsonOutput.Show(token.Expires));
            json.WriteStartArray("members");
            Array.ForEach(ServersOf(token), json.WriteStringValue);
            json.WriteEndArray();
            json.WriteString("apps", AppsOf(token));
            json.WriteString("metadata", MetadataOf(token));
        });

        static string AppsOf(WorkerToken token) => token.Grant?.Apps ?? WorkerGrant.AllApps;

        static string MetadataOf(WorkerToken token) => token.Grant?.Metadata ?? "*";

        string[] RowOf(WorkerToken token)
        {
            string servers = string.Join(',', ServersOf(token));
            string[] cells = [token.Id, JsonOutput.Show(token.Expires), servers, AppsOf(token), MetadataOf(token)];
            return Array.ConvertAll(cells, cell => cell.Length == 0 ? "-" : cell);
        }

        string[] ServersOf(WorkerToken token) =>
            [.. roster.Members.Where(one => token.Members.Contains(one.Id)).Select(one => one.Address)];
    }

    private async Task<string> RevokeAsync(ParseResult parsed, ClusterPlace place, ClusterStore store, CancellationToken cancel)
    {
        string id = parsed.GetRequiredValue(_id);
        await new WorkerTokens(place, store, context.Time).RevokeAsync(id, cancel);
        return _output.IsJson(parsed) ? JsonOutput.OfObject(json => json.WriteString("id", id)) : $"Revoked the token {id}.\n";
    }
}
