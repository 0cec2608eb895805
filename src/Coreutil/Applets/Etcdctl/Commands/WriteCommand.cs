using System.CommandLine;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>Implements set and update, which write a value under the conditions of the options.</summary>
internal static class WriteCommand
{
    /// <summary>The longest duration in Go, 292 years. A longer TTL would overflow.</summary>
    private const long LongestTtl = long.MaxValue / 1_000_000_000;

    private const string SetHelp =
        """
        set the value of a key
        Set sets the value of a key.

        When <value> begins with '-', <value> is interpreted as a flag.
        Insert '--' for workaround:

        $ set -- <key> <value>
        """;

    public static Command CreateSet(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("<key> <value>");
        var ttl = TtlOption();
        var previousValue = new Option<string>("--swap-with-value") { Description = "previous value" };
        var previousIndex = new Option<long>("--swap-with-index") { Description = "previous index", HelpName = "0" };
        var command = new Command("set", SetHelp) { words, ttl, previousValue, previousIndex };
        return WithWrite(session, command, words, parsed => new(
            Ttl(parsed.GetValue(ttl)),
            PrevValue: parsed.GetValue(previousValue) is { Length: > 0 } value ? value : null,
            PrevIndex: unchecked((ulong)parsed.GetValue(previousIndex))));
    }

    public static Command CreateUpdate(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("<key> <value>");
        var ttl = TtlOption();
        var command = new Command("update", "update an existing key with a given value") { words, ttl };
        return WithWrite(session, command, words, parsed => new(Ttl(parsed.GetValue(ttl)), PrevExist: true));
    }

    public static Option<long> TtlOption() => new("--ttl") { Description = "key time-to-live", HelpName = "0" };

    /// <summary>Converts the TTL option. Zero means "never expires". The API has no such value, so the TTL is left out.</summary>
    public static TimeSpan? Ttl(long seconds) => seconds <= 0 ? null : TimeSpan.FromSeconds(Math.Min(seconds, LongestTtl));

    private static Command WithWrite(
        EtcdctlSession session, Command command, Argument<string[]> argument, Func<ParseResult, SetOptions> readOptions) =>
        session.OnKeys(command, async (parsed, keys, cancel) =>
        {
            string[] words = parsed.GetRequiredValue(argument);
            string key = EtcdctlSession.Key(words);
            string value = await session.ValueAsync(words, cancel);
            session.Printer(parsed).Print(await keys.SetAsync(key, value, readOptions(parsed), cancel));
        });
}
