using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl;

/// <summary>The work of a command, which gets its checked arguments and the token of --total-timeout.</summary>
internal delegate Task CommandBody<TApi, TGiven>(ParseResult parsed, TApi api, TGiven given, CancellationToken limit);

/// <summary>The shared parts of all commands: the global options, the connection, and the conversion of failures to text and exit code.</summary>
internal sealed class EtcdctlSession(AppletContext context)
{
    private TimeSpan _totalTimeout;
    private CancellationTokenSource? _late;

    public AppletContext Context => context;

    public EtcdctlOptions Options { get; } = new();

    /// <summary>Defines the arguments of a command. As in upstream etcdctl, they are checked after the connection, and additional ones are ignored.</summary>
    public static Argument<string[]> Words(string usage) => new("words") { HelpName = usage, Arity = ArgumentArity.ZeroOrMore };

    public static string Key(string[] words) => words is [var key, ..] ? key : throw EtcdctlFailure.Error("key required", EtcdctlExit.BadArguments);

    public static string[] NoWords(string[] words) => words.Length == 0 ? words : throw EtcdctlFailure.BadArguments("No arguments accepted");

    /// <summary>Returns the second argument, or the content of stdin. An empty argument is a valid value, but an empty stdin is an error.</summary>
    public async Task<string> ValueAsync(string[] words, CancellationToken cancel)
    {
        if (words.Length > 1)
        {
            return words[1];
        }

        try
        {
            var input = context.OpenBytes().Input;
            byte[] value = await WithoutLimitAsync(() => InputBytes.ReadAsync(input, "the value", DumpText.LineLimit, cancel));
            return value.Length > 0 ? RawText.Decode(value) : throw EtcdctlFailure.Error("value required", EtcdctlExit.BadArguments);
        }
        catch (InputTooLargeException tooLarge)
        {
            throw EtcdctlFailure.BadArguments($"etcdctl: {tooLarge.Message}");
        }
    }

    /// <summary>
    /// Reads a password that is not on the command line. It is in the variable, in the file that the variable with _FILE names, or the user is asked.
    /// </summary>
    public async Task<string> PasswordAsync(string variable, string prompt, CancellationToken cancel)
    {
        if (context.Variable(variable) is { } given)
        {
            return given;
        }

        string fileVariable = variable + "_FILE";
        if (context.Variable(fileVariable) is not { } file)
        {
            return await WithoutLimitAsync(() => AskAsync(prompt, cancel));
        }

        try
        {
            return TextFile.Read(file).WithOwnLineEnds.TrimEnd('\r', '\n');
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw EtcdctlFailure.BadArguments($"{fileVariable}: {unreadable.Reason()}");
        }
    }

    public KeyPrinter Printer(ParseResult parsed) => new(context, parsed.GetRequiredValue(Options.Output));

    public EtcdctlConnection Connection(ParseResult parsed) => new(this, parsed);

    /// <summary>Returns the command with an action on the keys, which must end within --total-timeout.</summary>
    public Command OnKeys(Command command, Func<ParseResult, IKeysApi, CancellationToken, Task> run)
    {
        command.SetAction((parsed, cancel) =>
        {
            WarnOfIgnored(parsed, command);
            return TryAsync(() => WithinTotalTimeoutAsync(parsed, limit => OnClientAsync(parsed, RunAsync, limit, limit), cancel), cancel);

            async Task<int> RunAsync(EtcdctlClient client, CancellationToken limit)
            {
                await run(parsed, client.Keys, limit);
                return ExitCode.Success;
            }
        });
        return command;
    }

    /// <summary>Runs a command on the keys without a time limit, such as an import. Only the connection is limited.</summary>
    public Task<int> OnUnlimitedAsync(
        ParseResult parsed, Func<EtcdctlClient, CancellationToken, Task<int>> run, CancellationToken cancel) =>
        TryAsync(() => WithinTotalTimeoutAsync(parsed, limit => OnClientAsync(parsed, run, limit, cancel), cancel), cancel);

    /// <summary>Returns the command with an action that watches keys. Only the connection has a time limit.</summary>
    public Command OnWatchedKeys(Command command, Func<ParseResult, IKeysApi, CancellationToken, Task<int>> run)
    {
        command.SetAction((parsed, cancel) => OnUnlimitedAsync(parsed, (client, stop) => run(parsed, KeysOf(client), stop), cancel));
        return command;

        IKeysApi KeysOf(EtcdctlClient client) => client.WatchedKeys(cause => context.Error.WriteLine($"etcdctl: {cause}"));
    }

    /// <summary>Runs a command on whole trees. Unless --timeout is set, a reply may take a minute.</summary>
    public Task<int> OnTreeAsync(
        ParseResult parsed, Func<EtcdctlClient, CancellationToken, Task<int>> run, CancellationToken cancel) => TryAsync(
        async () =>
        {
            using var client = await Connection(parsed).OpenAsync(cancel, parsed.GetResult(Options.Timeout) is { Implicit: false } ? null : TimeSpan.FromMinutes(1));
            return await run(client, cancel);
        },
        cancel);

    /// <summary>Defines a command on the members. Errors are plain messages with exit code 1.</summary>
    public Command DefineOnMembers<T>(
        Command command, string usage, Func<ParseResult, string[], T> check, CommandBody<IMembersApi, T> run) =>
        DefineOnClient(command, usage, check, async (parsed, client, given, limit) =>
            await run(parsed, await client.MembersAsync(limit), given, limit));

    /// <summary>Defines a command on users, roles and authentication. Errors are handled as for the members.</summary>
    public Command DefineOnAuth<T>(
        Command command, string usage, Func<ParseResult, string[], T> check, CommandBody<IAuthApi, T> run) =>
        DefineOnClient(command, usage, check, async (parsed, client, given, limit) =>
            await run(parsed, await OpenAuthAsync(parsed, client, limit), given, limit));

    public Task<IAuthApi> OpenAuthAsync(ParseResult parsed, EtcdctlClient client, CancellationToken cancel)
    {
        Connection(parsed).WriteEndpoints(client.Http.Endpoints);
        return client.AuthAsync(cancel);
    }

    /// <summary>Prints the result of a command, as the text of upstream etcdctl or as a JSON object.</summary>
    public void Answer(ParseResult parsed, string text, Action<Utf8JsonWriter> fields) =>
        context.Out.Write(IsJson(parsed) ? EtcdJson.FormatObject(fields) + "\n" : text);

    public void AnswerChange(ParseResult parsed, string text, string action, string kind, string name) => Answer(parsed, text + "\n", writer =>
    {
        writer.WriteString("action"u8, action);
        writer.WriteString(kind, name);
    });

    /// <summary>True if --strict is set in addition to -o json. Upstream etcdctl ignores -o for some commands (ls, directories), so they need both.</summary>
    public bool IsStrictJson(ParseResult parsed) => IsJson(parsed) && parsed.GetValue(Options.Strict);

    public bool IsJson(ParseResult parsed) => parsed.GetValue(Options.Output) == KeyPrinter.Json;

    /// <summary>Runs a command and converts all failures to the texts and exit codes of upstream etcdctl.</summary>
    public async Task<int> TryAsync(Func<Task<int>> run, CancellationToken cancel)
    {
        try
        {
            return await run();
        }
        catch (EtcdctlFailure failure)
        {
            return await FailAsync(failure.Message, failure.ExitCode);
        }
        catch (EtcdApiException refused)
        {
            return await FailAsync(refused.Message + "\n", EtcdctlExit.BadArguments);
        }
        catch (EtcdUnavailableException unreachable)
        {
            return await FailAsync(EtcdctlConnection.Text(unreachable), EtcdctlExit.ServerError);
        }
        catch (Exception refused) when (refused is EtcdException or EtcdProtocolException or StoreReplacedException)
        {
            return await FailAsync($"Error:  {refused.Message}\n", EtcdctlExit.ServerError);
        }
        catch (OperationCanceledException late) when (!cancel.IsCancellationRequested)
        {
            return await FailAsync("Error:  context deadline exceeded\n", late is SyncCanceledException ? EtcdctlExit.BadConnection : EtcdctlExit.ServerError);
        }
    }

    /// <summary>Gives a command its arguments and its action. The arguments are checked before any request.</summary>
    public Command DefineOnClient<T>(
        Command command, string usage, Func<ParseResult, string[], T> check, CommandBody<EtcdctlClient, T> run)
    {
        var words = Words(usage);
        command.Add(words);
        command.SetAction((parsed, cancel) => TryAsync(() => CheckAndRunAsync(parsed, cancel), cancel));
        return command;

        Task<int> CheckAndRunAsync(ParseResult parsed, CancellationToken cancel)
        {
            var given = check(parsed, parsed.GetRequiredValue(words));
            return WithinTotalTimeoutAsync(parsed, limit => RunAsync(parsed, given, limit), cancel);
        }

        async Task<int> RunAsync(ParseResult parsed, T given, CancellationToken limit)
        {
            using var client = await Connection(parsed).OpenAsync(limit);
            try
            {
                await run(parsed, client, given, limit);
                return ExitCode.Success;
            }
            catch (EtcdUnavailableException failure)
            {
                throw EtcdctlFailure.BadArguments(EtcdctlConnection.Lines(failure));
            }
        }
    }

    /// <summary>Names what upstream etcdctl drops in silence. The result stays that of upstream.</summary>
    private void WarnOfIgnored(ParseResult parsed, Command command)
    {
        var words = (Argument<string[]>)command.Arguments[0];
        int used = words.HelpName!.Split(' ').Length;
        if (parsed.GetRequiredValue(words).Length > used)
        {
            context.Error.WriteLine(
                $"etcdctl: warning: {command.Name} takes only {words.HelpName}, and ignores the further words: quote a text with blanks");
        }

        if (command.Options.FirstOrDefault(option => option.Name == "--ttl") is Option<long> ttl && parsed.GetValue(ttl) < 0)
        {
            context.Error.WriteLine("etcdctl: warning: with a negative --ttl the key never expires: give the seconds that it has left");
        }
    }

    private async Task<string> AskAsync(string prompt, CancellationToken cancel)
    {
        try
        {
            return await PasswordPrompt.AskAsync(context, prompt, cancel);
        }
        catch (OperationCanceledException)
        {
            throw new EtcdctlFailure("", EtcdctlExit.Interrupted);
        }
    }

    private async Task<int> OnClientAsync(
        ParseResult parsed, Func<EtcdctlClient, CancellationToken, Task<int>> run, CancellationToken connecting, CancellationToken running)
    {
        using var client = await Connection(parsed).OpenAsync(connecting);
        return await run(client, running);
    }

    private async Task<int> WithinTotalTimeoutAsync(ParseResult parsed, Func<CancellationToken, Task<int>> run, CancellationToken cancel)
    {
        _totalTimeout = parsed.GetValue(Options.TotalTimeout) is { Ticks: > 0 } timeout ? timeout : TimeSpan.Zero;
        using var late = new CancellationTokenSource(_totalTimeout, context.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancel);
        _late = late;
        try
        {
            return await run(limit.Token);
        }
        finally
        {
            _late = null;
        }
    }

    /// <summary>
    /// Reads from a pipe or the user. --total-timeout is suspended meanwhile and then starts again, because in upstream etcdctl it starts with the request.
    /// </summary>
    private async Task<T> WithoutLimitAsync<T>(Func<Task<T>> read)
    {
        _late?.CancelAfter(Timeout.InfiniteTimeSpan);
        var input = await read();
        _late?.CancelAfter(_totalTimeout);
        return input;
    }

    private async Task<int> FailAsync(string text, int exitCode)
    {
        await context.Error.WriteAsync(context.ErrorTerminal?.Wrap(text) ?? text);
        return exitCode;
    }
}
