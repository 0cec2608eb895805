using Coreutil.Core.Go;

namespace Coreutil.Applets.Etcdctl;

/// <summary>The result of reading a whole dump before anything is written. The input may be several dumps, one after the other.</summary>
/// <param name="IsProtected">Authentication was on in a source.</param>
/// <param name="Warning">Names the first field that has no effect.</param>
internal sealed record DumpCheck(long Records, bool IsProtected, string? Warning, DumpDirectories Directories)
{
    /// <exception cref="FormatException">A line is invalid, or lines are missing between the marks.</exception>
    public static async Task<DumpCheck> OfAsync(DumpReader input, CancellationToken cancel)
    {
        long records = 0;
        bool isProtected = false;
        string? warning = null;
        var directories = new DumpDirectories();
        // The first mark of the dump that is being read, with the number of records before it.
        (long Line, long Records)? open = null;
        while (await input.ReadAsync(cancel) is { } line)
        {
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
                    warning ??= DescribeUnknownField(record, input.LineNumber);
                    directories.Note(record);
                    records++;
                    break;
            }
        }

        ThrowIfOpen();
        return new DumpCheck(records, isProtected, warning, directories);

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
