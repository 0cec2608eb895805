using Coreutil.Core.Files;

namespace Coreutil.CloudInit;

/// <summary>The one limit for a text and all that grows out of it, so that a small file cannot fill the memory or the disk.</summary>
internal sealed class SizeBudget(int textLength)
{
    public const int Limit = 256 << 20;

    private long _values;
    private long _unpacked;

    /// <summary>The values are a part of the text, so they count only where aliases make them longer than it.</summary>
    private long Left => Limit - Math.Max(textLength, _values) - _unpacked;

    /// <exception cref="SizeBudgetException">The limit is passed.</exception>
    public void AddValue(string value, int line)
    {
        _values += value.Length;
        if (Left < 0)
        {
            throw new SizeBudgetException(line);
        }
    }

    /// <exception cref="SizeBudgetException">The limit is passed.</exception>
    /// <exception cref="InvalidDataException">The data is cut off or damaged.</exception>
    public Gzip AddPacked(byte[] packed, int line)
    {
        var whole = Gzip.Check(packed, (int)Left) ?? throw new SizeBudgetException(line);
        _unpacked += whole.Length;
        return whole;
    }
}

internal sealed class SizeBudgetException(int line) : Exception(
    $"the text and its unpacked contents together are larger than the limit of {InputBytes.Describe(SizeBudget.Limit)}, "
    + "so nothing of it is applied: let a unit download large files")
{
    public int Line => line;
}
