using System.Collections;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Coreutil.Etcd.Rpc;

/// <summary>What the writers of large messages share. They pause after each step, so that their caller can send what is written.</summary>
public static class MessageParts
{
    /// <summary>The most bytes of protobuf that one step writes. Three divides it, so base64 needs no padding between the steps.</summary>
    public const int StepBytes = 12 << 10;

    /// <summary>Returns the fields that are set, each with its value or its items.</summary>
    /// <param name="lists">Null if the message has none.</param>
    internal static IEnumerable<SetField> FieldsOf(IMessage message, LazyLists? lists)
    {
        foreach (var field in message.Descriptor.Fields.InFieldNumberOrder())
        {
            object value = field.Accessor.GetValue(message);
            if (value is IList list)
            {
                var lazy = lists?.Find(list);
                yield return new(field, lazy ?? list.Cast<object>(), lazy is null ? lists : null);
            }
            else if (field.HasPresence ? field.Accessor.HasValue(message) : !ProtoJsonWriter.IsDefault(value))
            {
                yield return new(field, [value], lists);
            }
        }
    }

    internal static IEnumerable<ReadOnlyMemory<byte>> PiecesOf(ByteString bytes)
    {
        for (int start = 0; start < bytes.Length; start += StepBytes)
        {
            yield return bytes.Memory.Slice(start, Math.Min(StepBytes, bytes.Length - start));
        }
    }

    /// <param name="Lists">Null if the values have no lazy lists.</param>
    internal sealed record SetField(FieldDescriptor Field, IEnumerable<object> Values, LazyLists? Lists);
}
