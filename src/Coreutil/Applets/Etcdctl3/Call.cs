using System.Collections.Immutable;
using Coreutil.Applets.Etcdctl3.Output;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3;

/// <summary>One run of a command, with its arguments, its client and its output.</summary>
internal sealed class Call(AppletContext context, Given given, CancellationToken cancel) : IDisposable
{
    /// <summary>The most that a command reads from standard input.</summary>
    private const int InputLimit = 64 << 20;

    private readonly ConnectionFlags _flags = new(context, given);
    private RpcClient? _client;
    private string[] _endpoints = [];

    public AppletContext Context => context;

    public Given Given => given;

    public ImmutableArray<string> Words => given.Words;

    public CancellationToken Cancel => cancel;

    public Printer Printer { get; } = new(context.OpenCheckedOutput(), given.Text("write-out"));

    public TextForm Text { get; } = new(given.IsOn("hex"));

    /// <param name="patience">Replaces the default of --command-timeout.</param>
    public async Task<RpcClient> ClientAsync(TimeSpan? patience = null)
    {
        if (_client is null)
        {
            _endpoints = await _flags.FindEndpointsAsync(cancel);
            var limit = patience is null || given.All("command-timeout").Any() ? given.Duration("command-timeout") : patience.Value;
            _client = new(await _flags.ReadAsync(_endpoints, cancel), limit, context.Time);
        }

        return _client;
    }

    public async Task<T> AskAsync<T>(string method, IMessage request, MessageParser<T> parser)
        where T : class, IMessage<T> => await (await ClientAsync()).CallAsync(method, request, parser, cancel);

    /// <summary>Calls a method, and prints its answer.</summary>
    public async Task ShowAsync<T>(string method, IMessage request, MessageParser<T> parser, Func<T, IEnumerable<string>> describe)
        where T : class, IMessage<T>
    {
        var answer = await AskAsync(method, request, parser);
        Print(answer, describe(answer));
    }

    /// <summary>Calls a method whose answer has only a header.</summary>
    public Task ChangeAsync(string method, IMessage request, string done) => ShowAsync(method, request, EmptyResponse.Parser, _ => [done]);

    public void Print(IMessage message, IEnumerable<string> lines) => Printer.Print(Answer.Of(message, lines));

    /// <summary>Returns the given endpoints, or with --cluster those of all members.</summary>
    public async Task<string[]> ListEndpointsAsync()
    {
        await ClientAsync();
        if (given.All("cluster").LastOrDefault() != "true")
        {
            return _endpoints;
        }

        var list = await AskAsync("Cluster/MemberList", new MemberListRequest(), MemberListResponse.Parser);
        return [.. list.Members.SelectMany(member => member.ClientURLs)];
    }

    /// <summary>Returns a new client for one result of <see cref="ListEndpointsAsync"/>.</summary>
    public RpcClient ClientOf(string endpoint) => _client!.With(_client.Options with { Endpoints = [_flags.UrlOf(endpoint)] });

    /// <summary>Goes on after a failure, and reports it as upstream does. Returns the failure to throw after the output, or null.</summary>
    public async Task<Failure?> AtEachEndpointAsync(Func<string, RpcClient, Task> run, Func<string, string> complain)
    {
        string[] endpoints = await ListEndpointsAsync();
        int failed = 0;
        foreach (string endpoint in endpoints)
        {
            using var client = ClientOf(endpoint);
            try
            {
                await run(endpoint, client);
            }
            catch (RpcException failure)
            {
                await context.Error.WriteLineAsync($"{complain(endpoint)} ({failure.Message})");
                failed++;
            }
        }

        return failed == 0 ? null : new($"{failed} of {endpoints.Length} endpoints failed");
    }

    public Task<byte[]> ReadInputAsync() =>
        InputBytes.ReadAsync(context.OpenBytes().Input, "standard input", InputLimit, cancel).WaitAsync(cancel);

    public void Dispose() => _client?.Dispose();
}
