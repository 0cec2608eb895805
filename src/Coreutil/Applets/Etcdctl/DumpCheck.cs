using Coreutil.Core.Go;

namespace Coreutil.Applets.Etcdctl;

/// <summary>The result of reading a whole dump before anything is written. The input may be several dumps, one after the other.</summary>
/// <param name="IsProtected">Authentication was on in a source.</param>
/// <param name="Warnings">Name the first field that has no effect, and what cannot be checked.</param>
internal sealed record DumpCheck(long Records, bool IsProtected, string[] Warnings, DumpDirectories Directories)
{
    /// <exception cref="FormatException">A line is invalid, lines are missing between the marks, or there is no line.</exception>
    public static async Task<DumpCheck> OfAsync(DumpReader input, CancellationToken cancel)
    {
        long records = 0;
        bool isProtected = false;
        bool isEmpty = true;
        string? unknownField = null;
        long? firstUnmarked = null;
        (long Count, string? First) timeless = (0, null);
        var directories = new DumpDirectories();
        // The first mark of the dump that is being read, with the number of records before it.
        (long Line, long Records)? open = null;
        while (await input.ReadAsync(cancel) is { } line)
        {
            isEmpty = false;
            switch (line)
            {
                case DumpMark.Start start:
                    ThrowIfOpen();
                    open = (input.LineNumber, records);
                    isProtected |= start.IsProtected;
                    break;
                case DumpMark.End end:
                    CheckEnd(end, input.LineNumber, found: records - open?.Records);
                    open = null;
                    break;
                case TreeRecord record:
                    unknownField ??= DescribeUnknownField(record, input.LineNumber);
                    firstUnmarked ??= open is null ? input.LineNumber : null;
                    if (record is { Ttl: not null, Expiration: null })
                    {
                        timeless = (timeless.Count + 1, timeless.First ?? record.Key);
                    }

                    directories.Note(record);
                    records++;
                    break;
            }
        }

        ThrowIfOpen();
        if (isEmpty)
        {
            throw new FormatException("the dump is empty, so the command that wrote it has failed or found no keys: dump again");
        }

        string?[] warnings = [unknownField, DescribeUnmarked(firstUnmarked), DescribeTimeless(timeless.Count, timeless.First)];
        return new DumpCheck(records, isProtected, [.. warnings.OfType<string>()], directories);

        void ThrowIfOpen()
        {
            if (open is { } begun)
            {
                throw new FormatException($"the dump that begins at line {begun.Line} is cut off, because it has no end mark: dump again");
            }
        }
    }

    private static string? DescribeUnknownField(TreeRecord record, long lineNumber) => record.UnknownField is { } name
        ? $"line {lineNumber} has the field {GoQuote.Quote(name)}, which has no effect: the fields are key, value, dir, ttl and expiration"
        : null;

    /// <summary>A dump in format 1 and a file that was written by hand have no marks. They must load, so this is no error.</summary>
    private static string? DescribeUnmarked(long? lineNumber) => lineNumber is null
        ? null
        : $"the keys from line {lineNumber} on have no end mark, so load cannot tell whether lines are missing: check the last key";

    private static string? DescribeTimeless(long count, string? firstKey) => firstKey is null
        ? null
        : $"keys with a ttl but no expiration: {count}, such as {GoQuote.Quote(firstKey)}. Their time begins anew, "
            + "so a lock that has expired since the dump comes back: remove such keys";

    private static void CheckEnd(DumpMark.End end, long lineNumber, long? found)
    {
        if (found is null)
        {
            throw new FormatException($"line {lineNumber} ends a dump whose beginning is missing: dump again");
        }

        if (found != end.Records)
        {
            throw new FormatException(
                $"line {lineNumber} ends a dump of {end.Records} records, but {found} are there: "
                + "dump again, or remove the first and the last line if you have edited it");
        }
    }
}
