// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {TestPermit2} from "./TestPermit2.sol";

/// @title A stand-in for x402's upto proxy in tests, written from the scheme's specification. It has no EIP-2612 path and no events.
contract TestUptoProxy {
    struct Witness {
        address to;
        address facilitator;
        uint256 validAfter;
    }

    string private constant WITNESS = "Witness(address to,address facilitator,uint256 validAfter)";
    bytes32 public constant WITNESS_TYPEHASH = keccak256(bytes(WITNESS));
    TestPermit2 public immutable PERMIT2;

    constructor(TestPermit2 permit2) {
        PERMIT2 = permit2;
    }

    function settle(TestPermit2.Permit calldata permit, uint256 amount, address owner, Witness calldata witness, bytes calldata signature) external {
        require(msg.sender == witness.facilitator, "caller must be the facilitator");
        require(block.timestamp >= witness.validAfter, "permit is not yet valid");
        require(amount > 0, "amount is zero");
        string memory types = string.concat("Witness witness)TokenPermissions(address token,uint256 amount)", WITNESS);
        bytes32 hash = keccak256(abi.encode(WITNESS_TYPEHASH, witness));
        PERMIT2.permitWitnessTransferFrom(permit, TestPermit2.Payment(witness.to, amount), owner, hash, types, signature);
    }
}
