using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Etcd.Client.Grpc;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3;

/// <summary>A command line that has been read.</summary>
/// <param name="Path">The program, its groups, and the command.</param>
/// <param name="WordsBeforeDashes">How many of the words stand before <c>--</c>.</param>
internal sealed record Given(
    ImmutableArray<Command> Path, ImmutableArray<GoFlagValue> Flags, ImmutableArray<string> Words, int WordsBeforeDashes = 0)
{
    /// <summary>The flags of a group also hold for its commands.</summary>
    public Option? Find(string name) => Path.Select(command => GoFlags.Find(command, name)).LastOrDefault(option => option is not null);

    public IEnumerable<string> All(string name) => Flags.Where(flag => flag.Option.Name == $"--{name}").Select(flag => flag.Value);

    public string Text(string name) =>
        All(name).LastOrDefault() ?? Find(name)?.HelpName ?? throw new InvalidOperationException($"--{name} is not declared");

    public bool IsOn(string name) => Text(name) == "true";

    public long Number(string name) => long.Parse(Text(name), CultureInfo.InvariantCulture);

    /// <summary>It is cut to what a timer can wait.</summary>
    public TimeSpan Duration(string name, TimeSpan least = default)
    {
        _ = GoDuration.TryParse(Text(name), out var duration);
        return new(Math.Clamp(duration.Ticks, least.Ticks, 20 * TimeSpan.TicksPerDay));
    }

    /// <summary>Empty if the word is missing.</summary>
    public ByteString Bytes(int place) => ByteString.CopyFrom(RawText.Encode(Words.ElementAtOrDefault(place) ?? ""));

    public long NumberAt(int place, string what) => long.TryParse(Words[place], CultureInfo.InvariantCulture, out long number)
        ? number
        : throw Failure.BadArguments($"bad {what} {GoQuote.Quote(Words[place])}, expecting a number");

    public static ulong Id(string text, string of) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id)
            ? id
            : throw Failure.BadArguments($"bad {of} ID {GoQuote.Quote(text)}, expecting ID in Hex");

    /// <summary>Reads a key with an end after it, or with --prefix or --from-key.</summary>
    public ByteRange Range(int place = 0)
    {
        bool isPrefix = IsOn("prefix");
        bool isOpen = All("from-key").LastOrDefault() == "true";
        if (isPrefix && isOpen)
        {
            throw Failure.BadArguments("`--prefix` and `--from-key` cannot be set at the same time, choose one");
        }

        if (!isPrefix && !isOpen)
        {
            return new(Bytes(place), Bytes(place + 1));
        }

        if (Words.Length > place + 1)
        {
            throw Failure.BadArguments("too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
        }

        return isPrefix ? ByteRange.WithPrefix(Bytes(place)) : ByteRange.From(Bytes(place));
    }
}
